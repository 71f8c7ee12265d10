import { createColors } from "picocolors";

const { gray, green, red, yellow } = createColors(true);

type Colour = (text: string) => string;

const plain: Colour = (text) => text;

/** First words of a state → its colour: green is healthy, yellow pending or held, red failed, grey ended. */
const BY_STATE: Readonly<Record<string, Colour>> = {
  active: plain,
  broken: red,
  complete: gray,
  disconnected: red,
  done: green,
  down: red,
  drain: yellow,
  failed: red,
  "given-up": red,
  leader: green,
  repaired: green,
  needs: yellow,
  note: plain,
  ok: green,
  orphaned: red,
  pause: yellow,
  reachable: plain,
  ready: green,
  rejected: red,
  remove: gray,
  running: green,
  shutdown: gray,
  unknown: yellow,
  unreachable: red,
  warning: yellow,
};

/** A state, and what may follow it, in the state's colour. States that are not final are yellow. */
export function colouredState(text: string): string {
  if (text.trim() === "") return text;
  return (BY_STATE[text.split(" ", 1)[0]!.toLowerCase()] ?? yellow)(text);
}

/** `text` in the colour of `state`. */
export function colouredLike(state: string, text: string): string {
  return (BY_STATE[state] ?? plain)(text);
}

/** Running and desired tasks, `2/3`: green if all run, red if none does. */
function colouredReplicas(text: string): string {
  const [, running, wanted] = /^(\d+)\/(\d+)/.exec(text) ?? [];
  if (running === undefined || wanted === "0") return text;
  if (running === wanted) return green(text);
  return running === "0" ? red(text) : yellow(text);
}

/** The columns that are coloured, by their titles. */
const BY_TITLE: Readonly<Record<string, Colour>> = {
  AVAILABILITY: colouredState,
  "CURRENT STATE": colouredState,
  ERROR: red,
  "MANAGER STATUS": colouredState,
  REPLICAS: colouredReplicas,
  STATE: colouredState,
  STATUS: colouredState,
  "TLS STATUS": colouredState,
  TROUBLE: red,
};

export function colouredCell(text: string, title: string): string {
  return text === "" ? text : (BY_TITLE[title] ?? plain)(text);
}
