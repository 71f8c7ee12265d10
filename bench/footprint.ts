import { sleep } from "../lib/clock.ts";
import { IMAGE } from "../test/docker/busybox-image.ts";
import { missingForMachines } from "../test/lab/image.ts";
import { Lab } from "../test/lab/lab.ts";
import type { Machine } from "../test/lab/machine.ts";
import { resultOf, type CaseResult } from "./report.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";

/** V8 and Go give memory back only after a while without work. */
const SETTLE_MS = 60_000;
const IDLE_MS = 60_000;

/** A unit's cgroup also has its helper programs, and containerd's has the shims. Containers have their own. */
const CGROUPS = "/sys/fs/cgroup/system.slice/{docker,containerd,swarmd,skep-*}.{service,scope}";

interface Sample {
  readonly memoryMb: number;
  readonly cpuPerCent: number;
}

async function sumOf(machine: Machine, script: string): Promise<number> {
  const lines = await machine.run(`bash -c 'shopt -s nullglob; ${script}'`);
  return (lines.match(/\d+/g) ?? []).reduce((sum, value) => sum + Number(value), 0);
}

async function idleSample(machine: Machine, { clock, signal }: BenchModules): Promise<Sample> {
  const cpuUs = (): Promise<number> =>
    sumOf(machine, `grep -hs usage_usec ${CGROUPS}/cpu.stat || true`);
  await sleep(clock, SETTLE_MS, signal);
  const beforeUs = await cpuUs();
  await sleep(clock, IDLE_MS, signal);
  const usedMs = ((await cpuUs()) - beforeUs) / 1_000;
  const pids = `find ${CGROUPS} -name cgroup.procs -exec cat {} + 2>/dev/null`;
  const kb = await sumOf(
    machine,
    `for pid in $(${pids}); do grep -s ^Pss: /proc/$pid/smaps_rollup || true; done`,
  );
  return { memoryMb: kb / 1_024, cpuPerCent: (100 * usedMs) / IDLE_MS };
}

/** Runs ten containers on an overlay with a published port, and measures each machine. */
async function measure(
  command: "swarm" | "docker",
  machines: readonly Machine[],
  modules: BenchModules,
): Promise<readonly Sample[]> {
  await machines[0]?.run(`set -e; ${command} network create --driver overlay app
    ${command} service create --quiet --name web --replicas 10 --network app --publish 8080:80 \
      --no-resolve-image --stop-grace-period 0s ${IMAGE} busybox httpd -f -p 80 -h /bin`);
  return Promise.all(machines.map((machine) => idleSample(machine, modules)));
}

/** Replaces Skep with Docker's swarm mode. The engines start again, so that they keep nothing of the first half. */
async function switchToDocker(lab: Lab, manager: Machine, worker: Machine): Promise<void> {
  await manager.run("swarm service rm web");
  await lab.cleared("web");
  for (const machine of [worker, manager])
    await machine.run(
      `swarm leave --force; systemctl stop swarmd 'skep-*'; systemctl restart containerd docker`,
    );
  await manager.run(`docker swarm init --advertise-addr ${manager.address}`);
  const token = await manager.run("docker swarm join-token --quiet worker");
  await worker.run(`docker swarm join --token ${token} ${manager.address}:2377`);
}

/** Proportional memory and CPU time of all daemons on an idle manager and worker, beside Docker's swarm mode on the same machines. */
export async function footprintSuite(
  { checkout }: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const missing = missingForMachines();
  if (missing) throw new Error(missing);
  const lab = new Lab();
  await using _ = { [Symbol.asyncDispose]: () => lab.close() };
  await lab.open({ managers: 1, workers: 1, ...(checkout !== "" && { checkout }) });
  const manager = lab.member("m1").host;
  const worker = lab.member("w1").host;
  modules.say("Skep");
  const ours = await measure("swarm", [manager, worker], modules);
  modules.say("Docker's swarm mode");
  await switchToDocker(lab, manager, worker);
  const peer = await measure("docker", [manager, worker], modules);
  return ["manager", "worker"].flatMap((role, at) => {
    const result = (name: string, unit: string, field: keyof Sample): CaseResult =>
      resultOf({
        case: `${role}/${name}`,
        unit,
        better: "lower",
        ours: [ours[at]?.[field] ?? NaN],
        peer: [peer[at]?.[field] ?? NaN],
      });
    return [result("memory", "MB", "memoryMb"), result("cpu", "% of a core", "cpuPerCent")];
  });
}
