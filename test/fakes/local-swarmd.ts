import assert from "node:assert/strict";
import { join } from "node:path";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { silentLog, type Logger } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { decodeBackup, summaryOf } from "../../manager/state-backup/backup-file.ts";
import type { SwarmdOptions } from "../../node/options.ts";
import { Swarmd, type SwarmdModules } from "../../node/swarmd.ts";
import { TIMEOUT_FACTOR } from "./timeouts.ts";

/** Opens a swarmd in this process that runs plain processes, with its API at `swarm.sock` in `dir`. */
export function openLocalSwarmd(
  dir: string,
  more: Partial<SwarmdOptions> = {},
  {
    log = silentLog,
    clock = systemClock,
    seed = "swarmd",
    onFailure = (error: unknown): void => assert.ifError(error),
  }: { log?: Logger; clock?: Clock; seed?: string; onFailure?: (error: unknown) => void } = {},
): Promise<Swarmd> {
  const options: SwarmdOptions = {
    stateDir: dir,
    hosts: [`unix://${join(dir, "swarm.sock")}`],
    tls: undefined,
    runtime: "process",
    dataPlane: "proxy",
    dockerHost: "unix:///none",
    images: { preferLocal: true, collect: null },
    hostname: "n1",
    labels: {},
    genericResources: [],
    devices: [],
    cdiDirs: [],
    csiPlugins: [],
    logLevel: "silent",
    logFormat: "json",
    metricsAddr: undefined,
    timeoutFactor: TIMEOUT_FACTOR,
    ...more,
  };
  const random = new SeededRandom(seed);
  // By default, swarmd starts its own program again for this, which here is mocha.
  const proveBackup: SwarmdModules["proveBackup"] = async (backup) =>
    summaryOf(await decodeBackup(backup, clock));
  const modules = { clock, random, log, version: "test", proveBackup };
  return Swarmd.open(options, modules, onFailure);
}
