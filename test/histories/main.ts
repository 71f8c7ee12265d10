/** `npm run histories -- [--count N] [--no-shrink]`: simulated histories of the seed in `SKEP_SEED`. */
import { parseArgs } from "node:util";
import { SEED } from "../seed.ts";
import { Violation } from "../sim/violation.ts";
import { explore } from "./explore.ts";
import { Tally } from "./history.ts";
import { simulated } from "./sim/sim-world.ts";

const { values } = parseArgs({
  options: { count: { type: "string", default: "200" }, "no-shrink": { type: "boolean" } },
});
const tally = new Tally();
try {
  await explore(simulated(Number(values.count), SEED), tally, !values["no-shrink"]);
  process.stdout.write(`${tally.toString()}\n`);
} catch (error) {
  if (!(error instanceof Violation)) throw error;
  process.stdout.write(`violation of ${error.invariant} in ${error.message}\n`);
  process.exitCode = 1;
}
