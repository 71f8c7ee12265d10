/** Runs in a host's network namespace: the host's data plane, controlled by the test. */
import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/errors.ts";
import { openLog, silentLog } from "../../../lib/log.ts";
import { systemRandom } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import type {
  NetworkReport,
  NodeNetworking,
  PortConfig,
  SilentPeer,
  Task,
} from "../../../proto/generated.ts";
import { IPV4, IPV6 } from "../../../worker/network/kernel/family.ts";
import { KernelPlane } from "../../../worker/network/kernel/kernel-plane.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import { WireGuard } from "../../../worker/network/kernel/tunnel/wireguard.ts";
import { FabricClient } from "../../../worker/network/fabric/fabric-client.ts";
import { openDataPlane, type DataPlaneChoice } from "../../../worker/network/open-data-plane.ts";
import type { OverlayDelta, OverlayMaps } from "../../../worker/network/overlays.ts";
import type { TaskNetwork } from "../../../worker/runtime/runtime.ts";
import { NetworkDoctor } from "../../../worker/network/doctor/network-doctor.ts";
import { PROBE_BYTES_MIN, sendProbes } from "../../../worker/network/doctor/probe.ts";
import { NamespaceSockets } from "../../../worker/namespace-sockets.ts";
import { enterNetwork } from "../../../worker/network/fabric/run-script.ts";
import { serveCalls } from "./call-process.ts";

/** Short enough for a test, and long enough for an answer on a busy machine. */
const DOCTOR_ROUND_MS = 600;
/** Long enough for another node to answer on a very busy machine. */
const BLOCKED_MS = 3_000;

let plane: KernelPlane | undefined;
let doctor: NetworkDoctor | undefined;
let rounds: Promise<void> | undefined;
let client: FabricClient | undefined;
let maps: OverlayMaps = new Map();

function opened(): KernelPlane {
  if (!plane) throw new Error("not open");
  return plane;
}

/** Settings of a data plane in a test. */
export interface PlaneSettings {
  readonly nodeId: string;
  /** The directory of the fabric's process. */
  readonly dir: string;
  /** @default 500 */
  readonly reconcileMs?: number | undefined;
}

/** A clock with which every tool times out. */
const IMPATIENT: Clock = {
  ...systemClock,
  after(_ms, fire) {
    queueMicrotask(fire);
    return () => {};
  },
};

/** Opens the data plane like swarmd does; returns the node's description, or the error. */
async function openFor(choice: DataPlaneChoice, clock: Clock): Promise<NodeNetworking | string> {
  const place = { address: "", managers: [] };
  await using dir = await mkdtempDisposable(join(tmpdir(), "skep-plane-"));
  const dirs = { dir: "", fabricDir: "", tunnelDir: dir.path };
  const node = { nodeId: "n0", dockerHost: "", ...dirs, place, obstacle: "" };
  const modules = { clock, random: systemRandom, log: silentLog };
  try {
    const opened = await openDataPlane({ choice, ...node }, modules);
    return await opened.describe(new AbortController().signal);
  } catch (error) {
    return messageOf(error);
  }
}

const calls = {
  openFor: (choice: DataPlaneChoice) => openFor(choice, systemClock),
  openImpatiently: (choice: DataPlaneChoice) => openFor(choice, IMPATIENT),

  async open({ nodeId, dir, reconcileMs = 500 }: PlaneSettings): Promise<void> {
    const log = openLog({
      level: process.env["SKEP_TEST_LOG"] ? "trace" : "error",
      format: "text",
    });
    const modules = { clock: systemClock, random: systemRandom, log };
    client = new FabricClient({ dir, hasEngine: false, userNamespace: 0 }, systemClock);
    const tools = new Tools(systemClock);
    const wireguard = await WireGuard.open(`${dir}/wireguard`, { ...modules, tools });
    const options = { nodeId, reconcileMs, comparingShareMax: Infinity };
    plane = new KernelPlane(options, {
      ...modules,
      tools,
      families: [IPV4, IPV6],
      wireguard,
      client,
      dockerHost: "",
      claim: { release: () => Promise.resolve() },
      describe: () => Promise.resolve(make("NodeNetworking")),
    });
    doctor = new NetworkDoctor({ nodeId, roundMs: DOCTOR_ROUND_MS }, { ...modules, plane });
  },

  /** Starts the rounds of the doctor, unless they run. */
  watch(): void {
    rounds ??= doctor?.run(new AbortController().signal);
  },

  examine({ isRepair }: { readonly isRepair: boolean }): Promise<NetworkReport> {
    if (!doctor) throw new Error("not open");
    return doctor.examine(isRepair, new AbortController().signal);
  },

  silentPeers(): readonly SilentPeer[] {
    return doctor?.silentPeers() ?? [];
  },

  async follow(input: {
    readonly maps: OverlayMaps;
    readonly deltas: readonly OverlayDelta[];
  }): Promise<number> {
    ({ maps } = input);
    const began = systemClock.monotonic();
    await opened().follow(maps, input.deltas);
    return systemClock.monotonic() - began;
  },

  describe(): Promise<NodeNetworking> {
    return opened().describe(new AbortController().signal);
  },

  setHostModePorts(ports: readonly PortConfig[]): Promise<void> {
    return opened().setHostModePorts(ports);
  },

  /** The status reported by the fabric's process. */
  async fabric(): Promise<{ readonly namespace: string; readonly pid: number }> {
    const { namespace, run } = await client!.call("hello", null);
    return { namespace, pid: Number.parseInt(run, 10) };
  },

  /** Why the node's networks are incomplete; empty if they are not. */
  async failure(): Promise<string> {
    return (await opened().inspect("look")).failure;
  },

  /** The names of the entries that were repaired lately. */
  async repairs(): Promise<readonly string[]> {
    return (await opened().inspect("look")).recentRepairs.flatMap(({ names }) => names);
  },

  lostTasks(): readonly string[] {
    return opened().lostTasks.all.map(({ taskId }) => taskId);
  },

  join(task: Task): Promise<TaskNetwork> {
    return opened().join(task, maps);
  },

  connections(): Promise<ReadonlyMap<string, number | undefined>> {
    return opened().connections();
  },

  awaited(): readonly string[] {
    return [...opened().heldClients.serviceIds];
  },

  /** Probes `address` several times, and blocks this process for longer than it waits. Returns the number of answers. */
  async probeWhileBlocked({
    address,
    times,
  }: {
    readonly address: string;
    readonly times: number;
  }): Promise<number> {
    const after: Clock["after"] = (ms, fire) => {
      process.nextTick(() =>
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, BLOCKED_MS),
      );
      return systemClock.after(ms, fire);
    };
    const probes = Array.from({ length: times }, () => ({ address, bytes: PROBE_BYTES_MIN }));
    const sockets = new NamespaceSockets(
      enterNetwork((await calls.fabric()).namespace),
      systemClock,
    );
    const socket = await sockets.udp("udp4");
    sockets.close();
    const modules = { clock: { ...systemClock, after }, random: systemRandom, socket };
    const answers = await sendProbes(probes, 1, modules, new AbortController().signal);
    socket.close();
    return answers.filter((ms) => ms !== undefined).length;
  },

  repaired(): number {
    return opened().counts.repaired;
  },

  clear(): Promise<void> {
    return opened().clear();
  },

  close(): Promise<void> {
    return opened().close();
  },
};

export type PlaneCalls = typeof calls;

serveCalls(calls);
