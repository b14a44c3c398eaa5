"""The truth: quadrotors in MuJoCo, and their noisy sensors. Units are SI, and z is up."""

import mujoco
import numpy as np
from flight.pilot import GRAVITY, INERTIA, MASS, ROTORS, TIME_STEP, Readings

MAX_THRUST, WIND = 6.0, (1.0, -2.0)

#: Standard deviations of gyroscope, accelerometer, optical flow and altimeter, for each axis.
NOISE = np.repeat([0.01, 0.1, 0.05, 0.03], [3, 3, 3, 1])

#: Likewise for their biases, which last a whole flight. They make each drone's odometry drift.
BIAS = np.repeat([0.001, 0.03, 0.01, 0.0], [3, 3, 3, 1])


def build_model(starts: np.ndarray, headings: np.ndarray) -> mujoco.MjModel:
    """Place quadrotors on flat ground. They can collide with it and with each other."""
    bodies, motors, sensors, inertia = "", "", "", " ".join(map(str, INERTIA))
    for drone, (start, heading) in enumerate(zip(starts, headings, strict=True)):
        sites = f'<site name="{drone}"/>'
        for rotor, (x, y, drag) in enumerate(ROTORS):
            sites += f'<site name="{drone}/{rotor}" pos="{x} {y} 0"/>'
            motors += f'<motor site="{drone}/{rotor}" gear="0 0 1 0 0 {drag}"/>'
        for sensor in ("gyro", "accelerometer", "velocimeter"):
            sensors += f'<{sensor} site="{drone}"/>'
        bodies += f"""
            <body pos="{start[0]} {start[1]} 0.05" euler="0 0 {heading}">
              <freejoint/> <geom type="box" size="0.18 0.18 0.05"/> {sites}
              <inertial pos="0 0 0" mass="{MASS}" diaginertia="{inertia}"/>
            </body>"""
    return mujoco.MjModel.from_xml_string(f"""
        <mujoco>
          <option timestep="{TIME_STEP}" gravity="0 0 {-GRAVITY}"
                  density="1.2" wind="{WIND[0]} {WIND[1]} 0"/>
          <default><motor ctrlrange="0 {MAX_THRUST}"/></default>
          <worldbody><geom type="plane" size="0 0 1"/>{bodies}</worldbody>
          <actuator>{motors}</actuator>
          <sensor>{sensors}</sensor>
        </mujoco>""")


class Quadrotors:
    """Drones that start on the ground, with headings in degrees. Arrays have a row for each."""

    def __init__(self, starts: np.ndarray, headings: np.ndarray, rng: np.random.Generator) -> None:
        self._model = build_model(starts, headings)
        self._data = mujoco.MjData(self._model)
        mujoco.mj_forward(self._model, self._data)
        self._rng, self._biases = rng, rng.normal(0, BIAS, (len(starts), len(BIAS)))

    @property
    def positions(self) -> np.ndarray:
        """The true positions."""
        return self._data.xpos[1:].copy()

    def step(self, thrusts: list[np.ndarray]) -> None:
        """Apply the thrust of each rotor for one time step."""
        self._data.ctrl[:] = np.ravel(thrusts)
        mujoco.mj_step(self._model, self._data)

    def read_sensors(self) -> list[Readings]:
        """Return each drone's noisy readings."""
        exact = np.column_stack([self._data.sensordata.reshape(-1, 9), self.positions[:, 2]])
        noisy = self._rng.normal(exact + self._biases, NOISE)
        return [Readings(row[:3], row[3:6], row[6:9], row[9]) for row in noisy]
