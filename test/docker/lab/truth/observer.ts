/** Observes what really runs, without Skep or the engine: through process lists, and by HTTP from outside. */
import type { Lab } from "../../../lab/lab.ts";
import type { Machine } from "../../../lab/machine.ts";
import { run } from "../../../system/swarm-process.ts";
import { BUSYBOX } from "../../busybox-image.ts";

export const PORT = 8080;

/** A web server that exits with 0 at SIGTERM. Its directory tells the services apart in a process list. */
export function program(service: string): string {
  return `trap "exit 0" TERM; busybox mkdir /${service}; echo ok >/${service}/index.html; busybox httpd -f -h /${service} & wait`;
}

/** The number of the service's servers on a machine. */
export async function serversOn(machine: Machine, service: string): Promise<number> {
  if (!machine.isRunning) return 0;
  // A server forks for each request, but not into another PID namespace.
  const { out } = await machine.try("ps -eo pidns,args");
  const lines = out.split("\n").filter((line) => line.endsWith(` busybox httpd -f -h /${service}`));
  return new Set(lines.map((line) => Number.parseInt(line))).size;
}

/** The same on all machines. */
export async function servers(lab: Lab, service: string): Promise<number> {
  const counts = await Promise.all(lab.site.machines.map((one) => serversOn(one, service)));
  return counts.reduce((sum, count) => sum + count, 0);
}

/** Whether 20 requests in a row to the published port at an address are answered. */
export async function answers(lab: Lab, address: string): Promise<boolean> {
  const get = `timeout 2 ${BUSYBOX} wget -q -O /dev/null http://${address}:${PORT}/`;
  const [first = "", ...args] = lab.outside(
    "sh",
    "-c",
    `for n in $(seq 20); do ${get} || exit 1; done`,
  );
  return (await run(first, args)).code === 0;
}
