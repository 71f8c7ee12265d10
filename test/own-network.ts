import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { skipWhere } from "./skip-where.ts";

const run = promisify(execFile);

/** Is set for the specs that run in a network namespace of their own. */
const INSIDE = "SKEP_OWN_NETWORK";
/** Total timeout for the specs of one file; each spec also has its own. */
const SPECS_MAX_MS = 600_000;
const OUTPUT_BYTES_MAX = 16 << 20;

/**
 * A suite that creates bridges or similar devices. Its file is rerun in a private network namespace, which is isolated
 * from the host's and destroyed afterwards, as are its mounts. `refusal` is the reason why that is impossible; empty if
 * it is possible.
 */
export function describeInOwnNetwork(
  name: string,
  file: string,
  refusal: () => string,
  suite: () => void,
): void {
  if (process.env[INSIDE] === file) {
    describe(name, suite);
    return;
  }
  describe(name, () => {
    before(function () {
      skipWhere(this, refusal());
    });

    it("passes its specs in a private network namespace", async function () {
      // The inner timeout fires first, because it can report the output.
      this.timeout(0);
      const script = 'ip link set lo up && exec "$@"';
      const mocha = [process.execPath, "node_modules/mocha/bin/mocha.js", fileURLToPath(file)];
      const args = ["--net", "--mount", "--", "sh", "-c", script, "sh", ...mocha, "--grep", name];
      const env = { ...process.env, [INSIDE]: file };
      const options = { env, timeout: SPECS_MAX_MS, maxBuffer: OUTPUT_BYTES_MAX };
      try {
        await run("unshare", args, options);
      } catch (error) {
        // The specs' output is more useful than the bare failure.
        const { stdout = "" } = error as { readonly stdout?: string };
        throw stdout === "" ? error : new Error(stdout, { cause: error });
      }
    });
  });
}
