import { createHash } from "node:crypto";

/** The replica's description of itself. */
export interface Replica {
  /** Name of its task: `web.3.<id>`. */
  readonly task: string;
  readonly node: string;
  readonly release: string;
}

/** Colours and shapes. A replica has the colour of its release. */
const STYLE = `
:root { color-scheme: light dark; --ink: #1d2433; --dim: #687086; --paper: #f6f5f1; --card: #fff; }
@media (prefers-color-scheme: dark) {
  :root { --ink: #e9ebf1; --dim: #98a0b5; --paper: #14171f; --card: #1e2330; }
}
body { margin: 0; background: var(--paper); color: var(--ink); font: 16px/1.5 system-ui, sans-serif; }
main { max-width: 52rem; margin: 0 auto; padding: 3rem 1.25rem; }
h1 { margin: 0; font-size: clamp(2.5rem, 9vw, 4.5rem); line-height: 1.1; letter-spacing: -.03em; }
.dim { color: var(--dim); }
.lead { margin: .5rem 0 2.5rem; font-size: 1.2rem; }
#replicas { display: grid; grid-template-columns: repeat(auto-fill, minmax(9.5rem, 1fr)); gap: .75rem; margin: 1rem 0; }
.replica { background: var(--card); border-radius: .6rem; padding: .7rem .9rem; border-left: .4rem solid hsl(var(--hue) 65% 50%);
  box-shadow: 0 1px 3px #0002; transition: opacity .4s, background .6s; }
.replica.now { background: hsl(var(--hue) 65% 50% / .3); transition: none; }
.replica.silent { opacity: .35; }
.replica b { display: block; font-size: 1.15rem; }
.replica span { display: block; font-size: .85rem; color: var(--dim); }
pre { font: .9em/1.7 ui-monospace, monospace; background: var(--card); padding: .7rem .9rem; border-radius: .6rem; overflow: auto; }
a { color: inherit; }
`;

/** Requests the same address repeatedly and shows which replica answers. */
const SCRIPT = `
const seats = new Map();
const grid = document.getElementById("replicas");
const tally = document.getElementById("tally");
let answered = 0, failed = 0;
const hue = (text) => [...text].reduce((sum, c) => sum + c.charCodeAt(0), 0) * 137 % 360;
const add = (tag, parent) => parent.appendChild(document.createElement(tag));
function seatOf(name) {
  let seat = seats.get(name);
  if (seat) return seat;
  const card = add("div", grid);
  card.className = "replica";
  card.style.order = name.split(".").pop();
  add("b", card).textContent = name;
  seat = { card, node: add("span", card), release: add("span", card), count: add("span", card), answers: 0 };
  seats.set(name, seat);
  return seat;
}
function show({ task, node, release }) {
  const seat = seatOf(task.split(".").slice(0, 2).join("."));
  seat.at = performance.now();
  seat.card.title = task;
  seat.card.style.setProperty("--hue", hue(release));
  seat.node.textContent = "on " + node;
  seat.release.textContent = "release " + release;
  seat.count.textContent = ++seat.answers + (seat.answers === 1 ? " answer" : " answers");
  seat.card.classList.add("now");
  setTimeout(() => seat.card.classList.remove("now"), 60);
}
async function ask() {
  try {
    const answer = await fetch("/", { headers: { accept: "application/json" }, cache: "no-store" });
    show(await answer.json());
    answered++;
  } catch { failed++; }
  const now = performance.now();
  for (const [name, { card, at }] of seats) {
    card.classList.toggle("silent", now - at > 5000);
    if (now - at > 15000) { card.remove(); seats.delete(name); }
  }
  tally.textContent = answered + " requests answered, " + failed + " failed";
  setTimeout(ask, 150);
}
ask();
`;

const SCRIPT_HASH = createHash("sha256").update(SCRIPT).digest("base64");

/** Allows only the page's own script, and connections to its own address. */
export const CONTENT_POLICY = [
  "default-src 'none'",
  "style-src 'unsafe-inline'",
  `script-src 'sha256-${SCRIPT_HASH}'`,
  "connect-src 'self'",
  "base-uri 'none'",
].join("; ");

const ENTITIES: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

const escaped = (text: string): string => text.replace(/[&<>"']/g, (c) => ENTITIES[c] ?? c);

/**
 * The demo's page. It shows the replica that answered and its node, and then the replicas that answer next.
 * @param asked the address under which the browser requested the page
 * @param others addresses of other nodes that serve the same page
 */
export function page(
  { task, node, release }: Replica,
  asked: string,
  others: readonly string[],
): string {
  const name = task.split(".").slice(0, 2).join(".");
  const links = others.map((one) => `<a href="http://${escaped(one)}/">${escaped(one)}</a>`);
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width">
<title>${escaped(name)} on ${escaped(node)}</title>
<style>${STYLE}</style>
<main>
<h1>${escaped(name)}</h1>
<p class="lead">answered on <b>${escaped(node)}</b>, release <b>${escaped(release)}</b>
<span class="dim">when you asked ${escaped(asked)}</span></p>
<p>Every request goes to the next replica, whichever node it runs on:</p>
<div id="replicas"></div>
<p id="tally" class="dim">Reload the page to ask again.</p>
<p>Watch them while you type in the other terminal:</p>
<pre>npx swarm service scale web=12
npx swarm service update --env-add RELEASE=2 web</pre>
${links.length > 0 ? `<p>Every node answers this port: ${links.join(" · ")}</p>` : ""}
</main>
<script>${SCRIPT}</script>
</html>
`;
}
