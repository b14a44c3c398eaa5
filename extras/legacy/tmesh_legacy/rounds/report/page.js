// The controls of page.html. They are elements of HTML, so the keyboard reaches them.
const element = name => document.getElementById(name);

// Time

const time = element("time"), play = element("play");
let timer = null;

function showMoment() {
  element("now").textContent = run.times[time.value];
  const atOnce = {frame: {duration: 0, redraw: false}, transition: {duration: 0}, mode: "immediate"};
  // Plotly rejects an animation when a later one replaces it.
  for (const view of ["swarm", "bloch"]) Plotly.animate(view, [time.value], atOnce).catch(() => {});
}

function pause() {
  clearInterval(timer);
  timer = null;
  play.textContent = "Play";
}

play.onclick = () => {
  if (timer) return pause();
  if (time.value === time.max) time.value = 0;
  play.textContent = "Pause";
  timer = setInterval(() => {
    time.value++;
    showMoment();
    if (time.value === time.max) pause();
  }, 120);
};
time.oninput = showMoment;

// Statements

const agent = element("agent"), statement = element("statement"), audit = element("audit");
const numbersOf = test => [...run.audits.keys()].filter(number => test(run.audits[number]));
const label = number => `${run.audits[number].place}, round ${run.audits[number].round}`;
const lies = numbersOf(one => one.fault);

function verdict(one) {
  const differs = one.recomputed?.some((z, n) => z !== one.stated[n]);
  if (differs) return "This statement is a lie: its citations give another result.";
  if (one.fault) return `This statement is a lie: ${one.fault}.`;
  if (one.recomputed) return "The recomputed result has the stated bits.";
  if (!one.round) return "A statement of round 0 cites nothing.";
  return "This page lacks a usable citation, so it cannot repeat the audit.";
}

// Draws the first branching that differs, or else the first one.
function drawAudit(number) {
  const one = run.audits[number];
  const branching = Math.max(0, one.stated.findIndex((z, n) => z !== one.recomputed?.[n]));
  const opinion = units => units[branching] / run.one;
  const row = (numbers, y) => numbers.map((other, n) => ({
    x: (2 * n + 1) / numbers.length - 1, y, z: opinion(run.audits[other].stated), number: other,
    text: `${run.audits[other].agent}`, side: y ? "top center" : "bottom center",
  }));
  const result = (key, y) => ({
    x: 0, y, z: opinion(one[key]), number,
    text: ` ${key}: ${opinion(one[key]).toFixed(5)}`, side: "middle right",
  });
  const stated = result("stated", 1), recomputed = one.recomputed && result("recomputed", 2);
  const cited = row(one.cited, 3), citing = row(numbersOf(other => other.cited.includes(number)), 0);
  const points = [...cited, recomputed, stated, ...citing].filter(Boolean);
  const path = [
    ...cited.flatMap(point => [point, recomputed ?? stated]),
    stated,
    ...citing.flatMap(point => [point, stated]),
  ];
  const column = (some, key) => some.map(point => point[key]);
  Plotly.restyle(audit, {x: [column(path, "x")], y: [column(path, "y")]}, 0);
  const keys = {x: "x", y: "y", text: "text", textposition: "side", customdata: "number", "marker.color": "z"};
  const columns = Object.entries(keys).map(([name, key]) => [name, [column(points, key)]]);
  Plotly.restyle(audit, Object.fromEntries(columns), 1);
}

function choose(number) {
  const one = run.audits[number];
  const option = n => new Option(label(n) + (run.audits[n].fault ? ": a lie" : ""), n);
  agent.value = one.agent;
  statement.replaceChildren(...numbersOf(other => other.agent === one.agent).map(option));
  statement.value = number;
  element("verdict").textContent = verdict(one);
  drawAudit(number);
}

const authors = [...new Set(run.audits.map(one => one.agent))].sort((a, b) => a - b);
agent.append(...authors.map(author => new Option(author)));
agent.onchange = () => {
  const own = numbersOf(one => one.agent === Number(agent.value));
  choose(own.find(n => label(n) === label(statement.value)) ?? own[0]);
};
statement.onchange = () => choose(Number(statement.value));
element("lie").disabled = !lies.length;
element("lie").onclick = () => choose(lies.find(n => n > Number(statement.value)) ?? lies[0]);
audit.on("plotly_click", event => choose(event.points[0].customdata));
choose(lies.find(n => run.audits[n].recomputed) ?? lies[0] ?? run.audits.length >> 1);
