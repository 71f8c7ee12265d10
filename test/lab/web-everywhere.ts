/** A web server on every node, to see from outside which tasks get requests. */
import assert from "node:assert/strict";
import { addImage, addMachine, untilPrints } from "../docs/setting.ts";
import { until } from "../system/until.ts";
import type { Machine } from "./machine.ts";
import type { Site } from "./site.ts";

export const WEB_PORT = 8_080;
export const BIG_BYTES = 5_000_000;
const SETTLE_MS = 120_000;
const SERVE = `echo $NODE >/www/index.html; busybox head -c ${BIG_BYTES} /dev/urandom >/www/big; exec httpd -f -h /www`;

/** Adds and boots machine1…, each with a swarmd that is in no swarm, and with the server's image. */
export async function bootNodes(site: Site, count: number): Promise<void> {
  for (let n = 1; n <= count; n++) await addMachine(site, `machine${n}`);
  await Promise.all(
    site.machines.map(async (machine) => {
      await machine.boot();
      await addImage(machine, "web");
      await machine.run("swarm install");
      await untilPrints(machine, "swarm info", /./);
    }),
  );
}

/** Creates the global service `web`, which answers with the name of its node. */
export async function createWeb(manager: Machine, flags = ""): Promise<void> {
  await manager.run(`swarm service create --detach --no-resolve-image --name web --mode global --init ${flags} \
    --publish ${WEB_PORT}:80 --env NODE={{.Node.Hostname}} web sh -c '${SERVE}'`);
}

/** The ids of the running containers of `web`. */
export function webContainers(site: Site): Promise<readonly string[]> {
  const list = "docker ps --quiet --filter label=com.docker.swarm.service.name=web";
  return Promise.all(site.machines.map((machine) => machine.run(list)));
}

/** Waits until no request to the published port of `machine` fails, and exactly these machines answer. */
export async function untilAnswering(machine: Machine, numbers: readonly number[]): Promise<void> {
  const curl = `curl --fail-early -fsS --max-time 2 'http://127.0.0.1:${WEB_PORT}/?[1-12]' | sort -u`;
  const look = async (): Promise<true> => {
    assert.equal(await machine.run(curl), numbers.map((n) => `machine${n}`).join("\n"));
    return true;
  };
  await until(`machines ${numbers.join()} answer at ${machine.name}`, look, SETTLE_MS);
}

/** Waits until the doctor of `machine` prints a match, whatever its exit status; resolves to the match's first group. */
export async function untilDoctorSays(machine: Machine, pattern: RegExp): Promise<string> {
  const said = await untilPrints(machine, "swarm doctor || true", pattern, SETTLE_MS);
  return pattern.exec(said)?.[1] ?? "";
}
