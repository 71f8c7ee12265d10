/** `npm run shapes -- [--count N] [--shape WORD] [--going-back] [--edits] [--no-shrink] [--replay JSON]`: histories of the seed in `SKEP_SEED`. */
import { parseArgs } from "node:util";
import { Tally } from "../histories/history.ts";
import { SEED } from "../seed.ts";
import { Violation } from "../sim/violation.ts";
import { explore, namesIn, play, type AnySetup, type AnyStep } from "./explore.ts";
import { SHAPES } from "./shapes.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "200" },
    shape: { type: "string", default: "" },
    "going-back": { type: "boolean", default: false },
    edits: { type: "boolean", default: false },
    "no-shrink": { type: "boolean" },
    replay: { type: "string" },
  },
});
const shapes = values.edits
  ? (["project"] as const)
  : namesIn(SHAPES).filter((name) => name.includes(values.shape));
const tally = new Tally();
try {
  const options = {
    histories: Number(values.count),
    seed: SEED,
    shapes,
    onlyGoingBack: values["going-back"],
  };
  if (values.replay) await play(...(JSON.parse(values.replay) as [AnySetup, AnyStep[]]), tally);
  else await explore({ ...options, shrinks: !values["no-shrink"] }, tally);
  process.stdout.write(`${tally.toString()}\n`);
} catch (error) {
  if (!(error instanceof Violation)) throw error;
  process.stdout.write(`violation of ${error.invariant} in ${error.message}\n`);
  process.exitCode = 1;
}
