import { Readable } from "node:stream";
import { text } from "node:stream/consumers";
import { SwarmError } from "../../lib/errors.ts";
import type { BackupSummary } from "../../contract/backup-summary.ts";
import { planRecovery } from "../../node/recovery-plan.ts";
import { make } from "../../proto/codec.ts";
import {
  FindingLevel,
  type AttachRequest,
  type AttachResponse,
  type DiskReport,
  type NetworkReport,
  type OverlayNetwork,
  type NeededVolume,
  type WhatIfResponse,
} from "../../proto/generated.ts";
import type {
  HostAddress,
  AddressState,
  HostInfo,
  Moved,
  MoveRequest,
  InitRequest,
  JoinRequest,
  LocalState,
  ManagerAnswer,
  RecoveryPlan,
  RestoreRequest,
  SwarmNode,
} from "../../api/swarm-node.ts";

export const INACTIVE: LocalState = {
  state: "inactive",
  nodeId: "",
  nodeAddr: "",
  controlAvailable: false,
  error: "",
  remoteManagers: [],
  clusterId: "",
};

/** A local node that only records its calls, and reports the state in `state`. */
export class FakeSwarmNode implements SwarmNode {
  usedOverlays: readonly OverlayNetwork[] = [];
  state: LocalState = INACTIVE;
  addresses: readonly HostAddress[] = [
    { name: "lo", address: "127.0.0.1", internal: true },
    { name: "eth0", address: "10.0.0.7", internal: false },
    { name: "eth0", address: "fe80::1", internal: false },
    { name: "docker0", address: "172.17.0.1", internal: false },
  ];
  facts: HostInfo = {
    hostname: "host1",
    operatingSystem: "Debian GNU/Linux 12 (bookworm)",
    kernelVersion: "6.1.0",
    architecture: "x86_64",
    os: "linux",
    cpus: 2,
    memoryBytes: 4 * 2 ** 30,
    version: "0.1.0",
    labels: { zone: "a" },
    runtimes: ["process"],
    stateDir: "/var/lib/skep",
    packageManager: "dnf",
  };
  replaced: readonly string[] = [];
  answers: readonly ManagerAnswer[] = [];
  recovered: string[] = [];
  inits: InitRequest[] = [];
  joins: JoinRequest[] = [];
  leaves: boolean[] = [];
  restores: { readonly request: RestoreRequest; readonly received: string }[] = [];
  /** Content of every backup. */
  readonly restored: BackupSummary = {
    clusterId: "c1",
    takenAtMs: 1_700_000_000_000,
    nodeId: "n1",
    hostname: "host1",
    managers: ["10.0.0.1:2377"],
    index: 42,
    isCurrent: true,
    objects: { cluster: 1, node: 2 },
  };
  moves: MoveRequest[] = [];
  moved: Moved = { isConnected: true, soleManagerAddr: "", foreign: [] };
  rejoins: (readonly string[])[] = [];
  /** The key that unlocks a locked node. */
  readonly unlockKey = new Uint8Array(32).fill(7);
  attachments: AttachRequest[] = [];
  detached: string[] = [];
  /** The only attachable network; others exist or not. */
  readonly attachable = { id: "a".repeat(25), name: "open" };
  /** If set, the next join waits until its signal aborts. */
  joinHangs = false;
  /** If set, the next action fails with it. */
  failure: SwarmError | undefined;

  localState = (): LocalState => this.state;
  hostFacts = (): HostInfo => this.facts;
  hostAddresses = (): readonly HostAddress[] => this.addresses;
  disk = async (): Promise<DiskReport> =>
    make("DiskReport", { freeBytes: 5e9, neededBytes: 64e6, syncNs: 2e6 });
  askManagers = async (): Promise<readonly ManagerAnswer[]> => this.answers;
  planRecovery = async (): Promise<RecoveryPlan> => planRecovery(this.answers, this.state.nodeId);
  recover = async (best: string): Promise<void> => {
    this.#fail();
    this.recovered.push(best);
  };
  conditions = () => undefined;
  examineNetworks = async (isRepair: boolean): Promise<NetworkReport> => {
    this.#fail();
    const finding = make("NetworkFinding", {
      level: isRepair ? FindingLevel.MENDED : FindingLevel.BROKEN,
      cause: "an entry is missing",
      evidence: "found nothing",
    });
    return make("NetworkReport", { findings: [finding], passed: ["names"] });
  };
  missingDataTools = (): Promise<readonly string[]> => Promise.resolve(["rsync"]);
  replacedStates = (): readonly string[] => this.replaced;

  /** Makes this node an active manager. */
  activate(): void {
    this.state = {
      state: "active",
      nodeId: "m".repeat(25),
      nodeAddr: "10.0.0.7",
      controlAvailable: true,
      error: "",
      remoteManagers: [{ nodeId: "m".repeat(25), addr: "10.0.0.7:2377" }],
      clusterId: "c".repeat(25),
    };
  }

  #fail(): void {
    if (this.failure) throw this.failure;
  }

  async init(request: InitRequest): Promise<string> {
    this.#fail();
    this.inits.push(request);
    this.activate();
    return this.state.nodeId;
  }

  async join(request: JoinRequest, signal: AbortSignal): Promise<void> {
    this.#fail();
    this.joins.push(request);
    if (this.joinHangs)
      await new Promise((_, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason)),
      );
    this.state = { ...INACTIVE, state: "active", nodeId: "w".repeat(25), nodeAddr: "10.0.0.8" };
  }

  async leave(force: boolean): Promise<readonly string[]> {
    this.#fail();
    this.leaves.push(force);
    this.state = INACTIVE;
    return [];
  }

  async unlock(key: Uint8Array): Promise<void> {
    if (!Buffer.from(key).equals(this.unlockKey))
      throw new SwarmError("unauthenticated", "wrong key");
    this.activate();
  }

  async backup(): Promise<AsyncIterable<Uint8Array>> {
    this.#fail();
    return Readable.from([Buffer.from("the whole "), Buffer.from("state")]);
  }

  async restore(
    request: RestoreRequest,
    backup: AsyncIterable<Uint8Array>,
  ): Promise<BackupSummary> {
    const received = await text(Readable.from(backup));
    this.#fail();
    this.restores.push({ request, received });
    this.activate();
    return this.restored;
  }

  addressState(): AddressState {
    return { lost: [], awaited: [] };
  }

  async move(request: MoveRequest): Promise<Moved> {
    this.#fail();
    this.moves.push(request);
    return this.moved;
  }

  async rejoin(addrs: readonly string[]): Promise<void> {
    this.#fail();
    this.rejoins.push(addrs);
  }

  overlays(): readonly OverlayNetwork[] {
    return this.usedOverlays;
  }

  async attach(request: AttachRequest): Promise<AttachResponse> {
    const { id, name } = this.attachable;
    if (request.network === "closed")
      throw new SwarmError("denied", "network closed not manually attachable");
    if (request.network !== name && request.network !== id)
      throw new SwarmError("not-found", `network ${request.network} not found`);
    this.attachments.push(request);
    const number = this.attachments.length;
    const address = `${request.address || `10.0.1.${number + 8}`}/24`;
    return {
      taskId: `task${number}`,
      networkId: id,
      networkName: name,
      address,
      ipv6: "",
      shared: false,
    };
  }

  /** The leader's answer about this node's volumes, or the error if it is unreachable. */
  needed: readonly NeededVolume[] | Error = [];

  /** The leader's answer about this node's images, or the error. */
  images: readonly string[] | Error = [];

  async neededImages(): Promise<readonly string[]> {
    if (this.images instanceof Error) throw this.images;
    return this.images;
  }

  async forecastLeave(): Promise<WhatIfResponse> {
    return { services: [], keepsQuorum: true };
  }

  async neededVolumes(): Promise<readonly NeededVolume[]> {
    if (this.needed instanceof Error) throw this.needed;
    return this.needed;
  }

  async detach(taskId: string): Promise<void> {
    this.detached.push(taskId);
  }
}
