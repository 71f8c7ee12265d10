import { join } from "node:path";
import { build } from "esbuild";
import { IMAGE } from "../../test/docker/busybox-image.ts";
import { swarm } from "../../test/lab/data-lab.ts";
import { missingForMachines } from "../../test/lab/image.ts";
import { Lab } from "../../test/lab/lab.ts";
import type { Machine } from "../../test/lab/machine.ts";
import { COMMITS, LAST_RELEASE } from "../../test/system/releases.ts";
import { checkoutOf } from "../against.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { wantsAny, type BenchModules, type BenchOptions } from "../suite.ts";
import { until } from "../waiting.ts";
import { Asker } from "./ask.ts";
import { PORT } from "./programs/protocol.ts";
import { inTurn, list, SYSTEMS, type System } from "./turns.ts";

const MEASURED_MS = 2_000;
const PROGRAMS = "/root/programs";
/** The addresses of the overlay that is set up by hand, and of the tunnel below it. */
const BY_HAND = { overlay: "172.31.1", tunnel: "172.31.2" };

/** A client on the manager's machine, and the address of a server on the worker's. */
interface Path {
  readonly asker: Asker;
  readonly host: string;
}

/** What encryption costs, between two whole machines. */
export async function tunnelSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const missing = missingForMachines();
  if (missing !== "") throw new Error(missing);
  const outdir = join(modules.directory, "programs");
  const entryPoints = ["client", "server"].map((name) =>
    join(import.meta.dirname, `programs/${name}.ts`),
  );
  await build({ entryPoints, outdir, bundle: true, platform: "node", format: "esm" });
  await using labs = new AsyncDisposableStack();
  const open = async (checkout?: string): Promise<Lab> => {
    const lab = labs.adopt(new Lab(), (one) => one.close());
    await lab.open({ managers: 1, workers: 1, timeoutFactor: 5, ...(checkout && { checkout }) });
    for (const { host } of lab.members) await host.copy([outdir]);
    return lab;
  };
  const lab = await open();
  const ours = await betweenTasks(lab);
  const results: CaseResult[] = [];
  if (wantsAny(options, "on/")) {
    const idle = await tunnelMb(lab.member("w1").host);
    const peer = await byHand(lab);
    results.push(...(await compare("on", { ours, peer }, options, modules)));
    const sizes = { idle, used: await tunnelMb(lab.member("w1").host) };
    for (const [name, mb] of Object.entries(sizes))
      results.push(
        resultOf({ case: `on/memory/${name}`, unit: "MB", better: "lower", ours: [mb] }),
      );
  }
  if (wantsAny(options, "off/")) {
    await swarm(lab, "update", "--overlay-encryption", "off");
    const peer = await betweenTasks(await open(checkoutOf(COMMITS[LAST_RELEASE], modules.say)));
    results.push(...(await compare("off", { ours, peer }, options, modules)));
  }
  return results;
}

/** The programs run in the network namespaces of two tasks, so the image needs none. */
async function betweenTasks(lab: Lab): Promise<Path> {
  await swarm(lab, "network", "create", "bench");
  const enter = async (machine: string): Promise<readonly string[]> => {
    const flags = [
      "--name",
      machine,
      "--network",
      "bench",
      "--constraint",
      `node.hostname==${machine}`,
    ];
    await swarm(lab, "service", "create", "--no-resolve-image", ...flags, IMAGE, "sleep", "1d");
    const container = `$(docker ps --quiet --filter label=com.docker.swarm.service.name=${machine})`;
    const pid = await lab
      .member(machine)
      .host.run(`docker inspect --format '{{.State.Pid}}' ${container}`);
    return ["nsenter", `--target=${pid.trim()}`, "--net"];
  };
  const [client, server] = [await enter("m1"), await enter("w1")];
  const worker = lab.member("w1").host;
  await serve(worker, server);
  const shown = await worker.run(`${server.join(" ")} ip -4 -oneline address show dev eth0`);
  return { asker: askerOn(lab, client), host: /inet ([\d.]+)/.exec(shown)?.[1] ?? "" };
}

/** VXLAN inside WireGuard between the machines themselves, with no task, routing or connection tracking. */
async function byHand(lab: Lab): Promise<Path> {
  const machines = lab.members.map(({ host }) => host);
  const keys = await Promise.all(machines.map((one) => one.run("wg genkey | tee key | wg pubkey")));
  for (const [at, machine] of machines.entries()) {
    const [own, other] = [at + 1, 2 - at];
    const { tunnel, overlay } = BY_HAND;
    await machine.run(`set -e
      ip link add hand type wireguard || { systemd-run --quiet wireguard-go -f hand; until wg show hand; do sleep 0.1; done; }
      wg set hand listen-port 51820 private-key key peer ${keys[1 - at]?.trim()} \\
        endpoint ${machines[1 - at]?.address}:51820 allowed-ips ${tunnel}.${other}/32
      ip address add ${tunnel}.${own}/24 dev hand; ip link set hand mtu 1420 up
      ip link add handvx mtu 1370 type vxlan id 1 dstport 8472 local ${tunnel}.${own} remote ${tunnel}.${other}
      ip address add ${overlay}.${own}/24 dev handvx; ip link set handvx up`);
  }
  await serve(lab.member("w1").host, []);
  return { asker: askerOn(lab, []), host: `${BY_HAND.overlay}.2` };
}

async function serve(machine: Machine, enter: readonly string[]): Promise<void> {
  for (const program of ["iperf3 --server", `node ${PROGRAMS}/server.js`])
    await machine.run(`systemd-run --quiet ${enter.join(" ")} ${program}`);
}

function askerOn(lab: Lab, enter: readonly string[]): Asker {
  return new Asker(lab.member("m1").host.command(...enter), ["node", `${PROGRAMS}/client.js`]);
}

/** Proportional set size of Skep's `wireguard-go`; 0 if the kernel has WireGuard. */
async function tunnelMb(machine: Machine): Promise<number> {
  const script =
    "for pid in $(pgrep -fx 'wireguard-go skep-wg'); do cat /proc/$pid/smaps_rollup; done";
  return Number(/^Pss:\s+(\d+)/m.exec(await machine.run(script))?.[1] ?? 0) / 1_024;
}

async function compare(
  prefix: string,
  paths: Readonly<Record<System, Path>>,
  { rounds }: BenchOptions,
  { signal, say }: BenchModules,
): Promise<readonly CaseResult[]> {
  for (const { asker, host } of Object.values(paths)) {
    const answers = async (): Promise<true | undefined> =>
      (await asker.answers({ host, port: PORT }, signal)) || undefined;
    await until(`${host} answers`, answers, signal);
  }
  const load = { port: PORT, connections: "kept", parallel: 1, ms: MEASURED_MS } as const;
  const cases: readonly (readonly [string, string, (path: Path) => Promise<number>])[] = [
    ["stream", "Mbit/s", ({ asker, host }) => asker.stream({ host }, signal)],
    [
      "requests",
      "requests/s",
      async ({ asker, host }) => (await asker.ask({ ...load, host }, signal)).rate,
    ],
  ];
  const results: CaseResult[] = [];
  for (const [name, unit, measure] of cases) {
    const found: Record<System, number[]> = { ours: [], peer: [] };
    for (let round = 0; round < rounds; round++)
      for (const system of inTurn(SYSTEMS, round)) found[system].push(await measure(paths[system]));
    say(`${prefix}/${name}: ${list(found.ours)} ${unit}; peer ${list(found.peer)}`);
    results.push(resultOf({ case: `${prefix}/${name}`, unit, better: "higher", ...found }));
  }
  return results;
}
