"""Quadrotors in MuJoCo, each with four rotors and a position controller. Units are SI; z is up."""

import mujoco
import numpy as np
from scipy.spatial.transform import Rotation

TIME_STEP, GRAVITY = 0.01, 9.81
MASS, INERTIA = 1.0, np.array([0.01, 0.01, 0.018])
MAX_THRUST, MAX_SPEED, MAX_ACCELERATION = 6.0, 2.5, 3.0

#: Gains of the cascaded loops, in 1/s.
POSITION_GAIN, VELOCITY_GAIN, ATTITUDE_GAIN, RATE_GAIN = 1.0, 3.0, 9.0, 30.0

#: Each rotor's x and y on the body, and its drag torque per unit of thrust.
ROTORS = [(0.12, 0.12, 0.02), (-0.12, 0.12, -0.02), (-0.12, -0.12, 0.02), (0.12, -0.12, -0.02)]

#: Turns the total thrust and three torques into the thrust of each rotor.
MIXER = np.linalg.inv([[1, y, -x, drag] for x, y, drag in ROTORS])


def build_yaws(degrees: np.ndarray) -> Rotation:
    """Return a rotation about z for each angle."""
    return Rotation.from_rotvec(np.outer(degrees, [0, 0, 1]), degrees=True)


def build_model(starts: np.ndarray, headings: np.ndarray) -> mujoco.MjModel:
    """Place quadrotors on flat ground. They can collide with it and with each other."""
    bodies, motors, inertia = "", "", " ".join(map(str, INERTIA))
    for drone, (start, heading) in enumerate(zip(starts, headings, strict=True)):
        sites = ""
        for rotor, (x, y, drag) in enumerate(ROTORS):
            sites += f'<site name="{drone}/{rotor}" pos="{x} {y} 0"/>'
            motors += f'<motor site="{drone}/{rotor}" gear="0 0 1 0 0 {drag}"/>'
        bodies += f"""
            <body pos="{start[0]} {start[1]} 0.05" euler="0 0 {heading}">
              <freejoint/> <geom type="box" size="0.18 0.18 0.05"/> {sites}
              <inertial pos="0 0 0" mass="{MASS}" diaginertia="{inertia}"/>
            </body>"""
    return mujoco.MjModel.from_xml_string(f"""
        <mujoco>
          <option timestep="{TIME_STEP}" gravity="0 0 {-GRAVITY}" density="1.2"/>
          <default><motor ctrlrange="0 {MAX_THRUST}"/></default>
          <worldbody><geom type="plane" size="0 0 1"/>{bodies}</worldbody>
          <actuator>{motors}</actuator>
        </mujoco>""")


def limit_length(vectors: np.ndarray, limit: float) -> np.ndarray:
    return vectors * limit / np.linalg.norm(vectors, axis=1, keepdims=True).clip(min=limit)


class Quadrotors:
    """Drones that each navigate in an odometry frame: the world's, turned by its compass error.

    Arrays have one row for each drone, and angles are in degrees.
    """

    def __init__(
        self, starts: np.ndarray, headings: np.ndarray, compass_errors: np.ndarray
    ) -> None:
        self._model = build_model(starts, headings)
        self._data = mujoco.MjData(self._model)
        self.odom_from_world = build_yaws(compass_errors)
        self._noses = build_yaws(headings + compass_errors).apply([1, 0, 0])
        #: The true positions after each time step.
        self.track = [self.positions]

    @property
    def positions(self) -> np.ndarray:
        """The true positions."""
        return self._data.qpos.reshape(-1, 7)[:, :3].copy()

    @property
    def world_from_body(self) -> Rotation:
        """The true attitudes."""
        return Rotation.from_quat(self._data.qpos.reshape(-1, 7)[:, 3:], scalar_first=True)

    def read_odometry(self) -> tuple[np.ndarray, Rotation]:
        """Return each drone's position and attitude in its odometry frame."""
        turn = self.odom_from_world
        return turn.apply(self.positions), turn * self.world_from_body

    def fly_to(self, goals: np.ndarray, heights: np.ndarray | float, seconds: float) -> None:
        """Steer each drone to a height above its goal, which is in its odometry frame."""
        setpoints = goals.copy()
        setpoints[:, 2] = heights
        for _ in range(round(seconds / TIME_STEP)):
            self._data.ctrl[:] = self._compute_thrusts(setpoints).ravel()
            mujoco.mj_step(self._model, self._data)
            self.track.append(self.positions)

    def _compute_thrusts(self, setpoints: np.ndarray) -> np.ndarray:
        position, attitude = self.read_odometry()
        world_velocity, body_rates = np.hsplit(self._data.qvel.reshape(-1, 6), 2)
        velocity = self.odom_from_world.apply(world_velocity)
        goal_velocity = limit_length(POSITION_GAIN * (setpoints - position), MAX_SPEED)
        acceleration = limit_length(VELOCITY_GAIN * (goal_velocity - velocity), MAX_ACCELERATION)
        force = attitude.apply(MASS * (acceleration + np.array([0, 0, GRAVITY])), inverse=True)
        # Rotors push along the body's z alone. Tilt that axis towards the force; hold the heading.
        up = force / np.linalg.norm(force, axis=1, keepdims=True)
        nose = attitude.apply(self._noses, inverse=True)
        attitude_error = np.column_stack([-up[:, 1], up[:, 0], nose[:, 1]])
        torque = INERTIA * RATE_GAIN * (ATTITUDE_GAIN * attitude_error - body_rates)
        return np.column_stack([force[:, 2], torque]) @ MIXER
