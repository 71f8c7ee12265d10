import { existsSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { SWARMD_NODE_FLAGS } from "../../contract/node-flags.ts";
import { start } from "../child.ts";
import type { Engine } from "../containers/engine.ts";
import { withoutDockerRun } from "../private-run.ts";
import type { Site } from "../site.ts";
import type { StartDaemon } from "./swarm.ts";
import { reservePort } from "../../test/fakes/reserve-port.ts";

/** The built `swarm` command. */
export const SWARM = fileURLToPath(new URL("../../dist/cli/main.js", import.meta.url));

const BUILT = fileURLToPath(new URL("../../dist/node/main.js", import.meta.url));
const SOURCE = fileURLToPath(new URL("../../node/main.ts", import.meta.url));

/** Whether `npm run build` has run. Only the built swarmd can start the fabric's process. */
export function isBuilt(): boolean {
  return existsSync(BUILT);
}

/** The built swarmd, or the sources if it is not built. */
function program(): readonly string[] {
  return isBuilt() ? [BUILT] : [SOURCE];
}

/** Starts swarmd on the hosts of `site`, with the engine of its host or else for processes. `env` are variables to add. */
export function skepDaemons(
  directory: string,
  site: Site,
  engine?: Engine,
  env: Readonly<Record<string, string>> = {},
  checkout: string = "",
): StartDaemon {
  const runtime = engine
    ? ["--runtime=docker", `--docker-host=unix://${engine.socketPath}`]
    : ["--runtime=process"];
  return async (index) => {
    const home = join(directory, `skep${index}`);
    await mkdir(home, { recursive: true });
    const socketPath = join(home, "swarm.sock");
    const port = await reservePort();
    // A manager takes the next port for Raft.
    await reservePort();
    const args = [
      ...SWARMD_NODE_FLAGS,
      ...(checkout === "" ? program() : [join(checkout, "dist/node/main.js")]),
      `--state-dir=${home}`,
      `--host=unix://${socketPath}`,
      `--hostname=node${index}`,
      ...runtime,
      "--log-level=warn",
    ];
    const process_ = start({
      command: engine?.node ?? process.execPath,
      args,
      env,
      namespace: site.namespaces[index] ?? null,
      within: engine?.enter ?? withoutDockerRun(),
    });
    return { process: process_, socketPath, addr: `${site.hosts[index]}:${port}` };
  };
}
