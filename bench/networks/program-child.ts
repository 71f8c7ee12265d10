/** Runs in its own network namespace and measures how fast overlays are programmed into the kernel. */
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { systemClock } from "../../lib/clock.ts";
import { openLog } from "../../lib/log.ts";
import { systemRandom } from "../../lib/random.ts";
import { make } from "../../proto/codec.ts";
import type { OverlayTask } from "../../proto/generated.ts";
import { FabricClient } from "../../worker/network/fabric/fabric-client.ts";
import { Detached } from "../../worker/network/pause-process.ts";
import { IPV4, IPV6 } from "../../worker/network/kernel/family.ts";
import { KernelPlane } from "../../worker/network/kernel/kernel-plane.ts";
import { WireGuard } from "../../worker/network/kernel/tunnel/wireguard.ts";
import { Tools } from "../../worker/network/kernel/tools.ts";
import type { Overlay, OverlayDelta } from "../../worker/network/overlays.ts";
import { cpuSeconds } from "../cpu-time.ts";
import { fullOverlay, SELF, underlayOf, type Shape } from "./program-shape.ts";

/** Changes per round. Half of them remove a task, and half add it again. */
const CHANGES = 40;
/** The periodic comparison with the kernel is not part of a change. */
const NEVER_MS = 3_600_000;
/** Address range of the nodes. */
const UNDERLAY_PREFIX = 16;
const FABRIC_ENTRY = fileURLToPath(
  new URL("../../worker/network/fabric/fabric-entry.ts", import.meta.url),
);

/** Milliseconds, one value per measurement. */
export interface ProgramTimes {
  readonly whole: readonly number[];
  readonly change: readonly number[];
  /** CPU time of this process and its long-running programs, per change; one value for each round. */
  readonly changeCpu: readonly number[];
}

function makeUnderlay(): void {
  const lines = [
    "link set lo up",
    "link add eth0 type veth peer name far",
    `address add ${underlayOf(0)}/${UNDERLAY_PREFIX} dev eth0`,
    "link set far up",
    "link set eth0 up",
  ];
  execFileSync("ip", ["-batch", "-"], { input: `${lines.join("\n")}\n` });
}

/** Starts the fabric's process from its source, which the client cannot do. Its start is not measured. */
async function startFabric(client: FabricClient, dir: string): Promise<void> {
  const started = new Detached([process.execPath, FABRIC_ENTRY, "--dir", dir], dir);
  const answers = (): Promise<boolean> => client.call("hello", null).then(Boolean, () => false);
  const failure = await started.until(answers, systemClock, new AbortController().signal);
  if (failure !== "") throw new Error(`the fabric's process does not start: ${failure}`);
}

async function timed(work: () => Promise<void>): Promise<number> {
  const began = systemClock.monotonic();
  await work();
  return systemClock.monotonic() - began;
}

async function measure(shape: Shape, rounds: number, dir: string): Promise<ProgramTimes> {
  const times = { whole: [] as number[], change: [] as number[], changeCpu: [] as number[] };
  const overlays = [fullOverlay(20, false, shape), fullOverlay(21, true, shape)];
  const maps = new Map(overlays.map((overlay) => [overlay.network.id, overlay]));
  const whole = [...maps.keys()].map((networkId) => ({ networkId, isWhole: true, changes: [] }));
  for (let round = 0; round < rounds; round++) {
    const client = new FabricClient({ dir, hasEngine: false, userNamespace: 0 }, systemClock);
    await startFabric(client, dir);
    const log = openLog({ level: "warn", format: "text" });
    const modules = {
      clock: systemClock,
      random: systemRandom,
      tools: new Tools(systemClock),
      log,
    };
    const plane = new KernelPlane(
      { nodeId: SELF, reconcileMs: NEVER_MS },
      {
        ...modules,
        wireguard: await WireGuard.open(join(dir, "wireguard"), modules),
        families: [IPV4, IPV6],
        client,
        dockerHost: "",
        describe: () => Promise.resolve(make("NodeNetworking")),
        claim: { release: () => Promise.resolve() },
      },
    );
    times.whole.push(await timed(() => plane.follow(maps, whole)));
    // The first change starts the programs that later ones use.
    await plane.follow(maps, change(overlays, 0));
    await plane.follow(maps, change(overlays, 1));
    const before = cpuSeconds(ownProcesses());
    for (let at = 0; at < CHANGES; at++) {
      const deltas = change(overlays, at);
      times.change.push(await timed(() => plane.follow(maps, deltas)));
    }
    times.changeCpu.push(((cpuSeconds(ownProcesses()) - before) * 1_000) / CHANGES);
    await plane.clear();
    await plane.close();
  }
  return times;
}

/** This process and its children. */
function ownProcesses(): readonly number[] {
  const { pid } = process;
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").trim();
  return [pid, ...children.split(" ").filter(Boolean).map(Number)];
}

/** Removes a task from the overlays, and adds it again at the next call. */
function change(overlays: readonly Overlay[], at: number): readonly OverlayDelta[] {
  const taskId = `task${at >> 1}.3`;
  return overlays.map(({ network, tasks }) => {
    const all = tasks as Map<string, OverlayTask>;
    const task = all.get(taskId) ?? taken.get(network.id)!;
    const removed = all.delete(taskId);
    if (removed) taken.set(network.id, task);
    else all.set(taskId, task);
    const changes = [{ removed, version: 0, item: "task", task } as const];
    return { networkId: network.id, isWhole: false, changes };
  });
}

/** The tasks that were removed, by network id. */
const taken = new Map<string, OverlayTask>();

makeUnderlay();
const [services, nodes, rounds] = process.argv.slice(2).map(Number) as [number, number, number];
const dir = mkdtempSync(join(tmpdir(), "skep-fabric-"));
// Without its directory the fabric's process ends.
const times = await measure({ services, nodes }, rounds, dir).finally(() =>
  rmSync(dir, { recursive: true, force: true }),
);
process.send?.(times);
process.disconnect?.();
