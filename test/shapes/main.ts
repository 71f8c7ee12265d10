/** `npm run shapes -- [--count N] [--kind KIND] [--shape WORD] [--no-shrink] [--replay JSON]`: histories of the seed in `SKEP_SEED`. */
import { parseArgs } from "node:util";
import { Tally } from "./tally.ts";
import { SEED } from "../seed.ts";
import { Violation } from "../sim/violation.ts";
import { play, type AnySetup, type AnyStep } from "./explore.ts";
import { kindNamed } from "./kinds.ts";

const { values } = parseArgs({
  options: {
    count: { type: "string", default: "200" },
    shape: { type: "string", default: "" },
    kind: { type: "string", default: "shapes" },
    "no-shrink": { type: "boolean" },
    replay: { type: "string" },
  },
});
const tally = new Tally();
try {
  const search = { histories: Number(values.count), seed: SEED, shrinks: !values["no-shrink"] };
  if (values.replay) await play(...(JSON.parse(values.replay) as [AnySetup, AnyStep[]]), tally);
  else await kindNamed(values.kind)(search, tally, values.shape);
  process.stdout.write(`${tally.toString()}\n`);
} catch (error) {
  if (!(error instanceof Violation)) throw error;
  process.stdout.write(`violation of ${error.invariant} in ${error.message}\n`);
  process.exitCode = 1;
}
