/**
 * `npm run decisions -- (--record FILE | --against FILE) [--from N] [--count N] [--kind KIND]`, or `--print KIND:N`.
 * Shows that a refactoring has changed no decision: see test/README.md.
 */
import { createHash } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { messageOf } from "../../manager/store/schema.ts";
import { codec } from "../../proto/codec.ts";
import { STORABLE, withoutFields } from "../../proto/storable.ts";
import { Violation } from "../sim/violation.ts";
import { kindNamed, KINDS } from "./kinds.ts";
import { Tally } from "./tally.ts";
import { DECISIONS, type Decision } from "./sim/decisions.ts";

/** The proposer and its sequence number, which come before an entry's transaction. */
const ENVELOPE_BYTES = 16;
/** The only thing in a history that does not follow from its seed. */
const PRIVATE_KEY = /-----BEGIN PRIVATE KEY-----[^-]*/g;

/** Stored fields that were added after the record was made. Each changes every history, because nodes announce it. */
const NEWER_FIELDS: ReadonlySet<string> = new Set(["Service.1030", "ClusterSpec.1200"]);
const RECORDED_STORABLE = STORABLE.split(" ")
  .filter((key) => !NEWER_FIELDS.has(key))
  .join(" ");

function asRecorded({ atMs, content }: Decision): Decision {
  if (typeof content === "string") return { atMs, content };
  const kind = codec("StoreTransaction");
  const whole = kind.decode(content.subarray(ENVELOPE_BYTES));
  const known = withoutFields("StoreTransaction", whole, NEWER_FIELDS, () => {});
  for (const change of known.changes) {
    const { object } = change;
    if (!object?.object) continue;
    const isRecorded = (id: number): boolean =>
      !NEWER_FIELDS.has(`${messageOf(object.object)}.${id}`);
    Object.assign(change, { fields: change.fields.filter(isRecorded) });
    if (object.object === "node" && object.node.description?.storable === STORABLE)
      Object.assign(object.node.description, { storable: RECORDED_STORABLE });
  }
  return {
    atMs,
    content: Buffer.concat([content.subarray(0, ENVELOPE_BYTES), kind.encode(known)]),
  };
}

/** Plays one history, and returns the promise that it has broken, or "ok". */
async function follow(name: string, onDecision: (decision: Decision) => void): Promise<string> {
  const [kind = "", seed] = name.split(":");
  const listener = (message: unknown): void => onDecision(asRecorded(message as Decision));
  DECISIONS.subscribe(listener);
  try {
    await kindNamed(kind)({ histories: 1, seed: Number(seed), shrinks: false }, new Tally());
    return "ok";
  } catch (error) {
    if (!(error instanceof Violation)) throw error;
    return error.invariant;
  } finally {
    DECISIONS.unsubscribe(listener);
  }
}

async function lineOf(name: string): Promise<string> {
  const hash = createHash("sha256");
  let count = 0;
  const result = await follow(name, ({ atMs, content }) => {
    const text = typeof content === "string" ? content : Buffer.from(content).toString("latin1");
    hash.update(`${atMs} ${text.replaceAll(PRIVATE_KEY, "")}\n`);
    count++;
  });
  return `${name} ${result} ${count} ${hash.digest("hex").slice(0, 16)}`;
}

function print({ atMs, content }: Decision): void {
  const value =
    typeof content === "string"
      ? content
      : codec("StoreTransaction").decode(content.subarray(ENVELOPE_BYTES));
  console.log(atMs, JSON.stringify(value).replaceAll(PRIVATE_KEY, ""));
}

async function compare(names: readonly string[], file: string): Promise<boolean> {
  const lines = readFileSync(file, "utf8").split("\n");
  const recorded = new Map(lines.map((line) => [line.split(" ")[0], line]));
  let equal = 0;
  for (const name of names) {
    const [before, now] = [recorded.get(name), await lineOf(name)];
    if (now === before) equal++;
    else console.log(`${now}, and was ${before ?? "not recorded"}`);
  }
  console.log(`${equal} of ${names.length} histories are equal`);
  return equal === names.length;
}

const { values } = parseArgs({
  options: {
    record: { type: "string" },
    against: { type: "string" },
    print: { type: "string" },
    from: { type: "string", default: "1" },
    count: { type: "string", default: "50" },
    kind: { type: "string", multiple: true, default: Object.keys(KINDS) },
  },
});
const seeds = Array.from({ length: Number(values.count) }, (_, at) => Number(values.from) + at);
if (seeds.length === 0) throw new Error("--count must be at least 1");
const names = seeds.flatMap((seed) => values.kind.map((kind) => `${kind}:${seed}`));
if (values.print) console.log(await follow(values.print, print));
else if (values.against) process.exitCode = (await compare(names, values.against)) ? 0 : 1;
else if (values.record)
  for (const name of names) appendFileSync(values.record, `${await lineOf(name)}\n`);
else throw new Error("give --record FILE, --against FILE or --print KIND:N");
