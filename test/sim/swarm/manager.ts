import { isSwarmError } from "../../../lib/errors.ts";
import type { Caller } from "../../../proto/call.ts";
import type { RpcService } from "../../../proto/method.ts";
import {
  ControlService,
  DispatcherService,
  MembershipService,
  NetworkMapsService,
  SchedulingService,
  type ControlApi,
  type DispatcherApi,
  StandbyService,
} from "../../../proto/generated.ts";
import type { CommittedEntry, StateMachine } from "../../../raft/index.ts";
import type { RaftHost } from "../../../raft/shell/host/raft-host.ts";
import { forwardingControl } from "../../../manager/control/forward.ts";
import type { Leader } from "../../../manager/leader.ts";
import { leaderOnly } from "../../../manager/leader-link.ts";
import { Membership } from "../../../manager/membership.ts";
import { Store } from "../../../manager/store/store.ts";
import { notLeaderError, openManagerParts, refuseIfRemoved } from "../cluster/manager-parts.ts";
import type { Connection, Server } from "../cluster/wire.ts";
import type { ClusterWorld } from "../cluster/world.ts";
import type { Lane } from "../raft/lane.ts";
import type { Application, Life } from "../raft/member.ts";
import type { refusing } from "./refusals.ts";
import { SessionChecks } from "./session-checks.ts";
import type { StoreWatch } from "./store-watch.ts";
import { revokeViews } from "../../fakes/revocable-view.ts";

revokeViews();

/** State shared by all managers of a run. */
export interface ManagerWorld extends ClusterWorld {
  readonly watch: StoreWatch;
  /** The monitoring system that releases ask. */
  readonly readMetric: () => Promise<string>;
  /** Creates the proposer that a store writes through. */
  readonly proposerOf: ReturnType<typeof refusing>;
}

/** One run of a manager: the parts of `Manager`, with the simulated network in place of its port. */
export class SimManager implements Application, Server {
  readonly name: string;
  readonly lane: Lane;
  readonly store: Store;
  readonly stateMachine: StateMachine;
  /** The control API of this manager; undefined until it takes part. */
  control: ControlApi | undefined;
  leader: Leader | undefined;
  readonly #life: Life;
  readonly #world: ManagerWorld;
  #host: RaftHost | undefined;
  #link: { readonly addr: string; readonly connection: Connection } | undefined;
  readonly #apis = new Map<RpcService<unknown>, object>();

  constructor(life: Life, world: ManagerWorld) {
    this.name = life.member.name;
    this.lane = life.lane;
    this.#life = life;
    this.#world = world;
    const store = new Store(life);
    this.store = store;
    const replica = world.watch.replica(this.name, store);
    this.stateMachine = {
      apply: (entries: readonly CommittedEntry[]) => {
        for (const entry of entries) {
          store.apply([entry]);
          replica.applied(entry.index);
        }
      },
      snapshot: () => store.snapshot(),
      restore: async (index, chunks) => {
        await store.restore(index, chunks);
        replica.restored(index);
      },
    };
  }

  /** Whether this manager leads and has applied everything ever committed. */
  get isLeading(): boolean {
    return (this.#host?.status().leading ?? 0) !== 0;
  }

  started(host: RaftHost): void {
    const { wire, log, bootstrap, readMetric, onViolation } = this.#world;
    const { member, clock, random } = this.#life;
    const { store } = this;
    this.#host = host;
    member.onEnd(() => wire.ended(this.lane));
    store.attach(this.#world.proposerOf(host));
    const modules = { clock, random, log, store, raft: host };
    const { control: local, leader } = openManagerParts(
      { nodeId: this.name, bootstrap },
      { ...modules, readMetric },
    );
    this.control = forwardingControl({
      ...modules,
      local,
      leader: () => {
        if (this.isLeading) return { api: local, local: true };
        const connection = this.#leaderConnection();
        return connection && { api: connection.api(ControlService), local: false };
      },
      catchUp: (signal) => host.readBarrier(signal),
      holdsState: () => [...store.view.cluster.all()].length > 0,
    });
    this.leader = leader;
    this.#serve(local, leader, new Membership({ store, raft: host }));
    leader.run(new AbortController().signal).catch((error: unknown) => {
      // The end of the Raft member is reported elsewhere.
      if (!isSwarmError(error)) onViolation(error);
    });
  }

  api(service: RpcService<unknown>, caller: Caller): object | undefined {
    refuseIfRemoved(this.store, caller);
    return this.#apis.get(service);
  }

  #serve(api: ControlApi, leader: Leader, membership: Membership): void {
    const refuse = (): never => {
      throw notLeaderError(this.#leaderAddr());
    };
    const control = leaderOnly(ControlService, () => (this.isLeading ? api : undefined), refuse);
    this.#apis.set(ControlService, control);
    // Agents are told the leader's address.
    const sessions = new SessionChecks();
    const local = (): DispatcherApi | undefined =>
      leader.serving && sessions.watched(leader.serving.dispatcher);
    this.#apis.set(DispatcherService, leaderOnly(DispatcherService, local, refuse));
    this.#apis.set(StandbyService, leader);
    const networkMaps = leaderOnly(
      NetworkMapsService,
      () => leader.serving?.dispatcher.networkMaps,
      refuse,
    );
    this.#apis.set(NetworkMapsService, networkMaps);
    const scheduling = leaderOnly(SchedulingService, () => leader.serving?.schedulers, refuse);
    this.#apis.set(SchedulingService, scheduling);
    // Joining nodes know only one address, so these calls are forwarded to the leader.
    const passed = leaderOnly(
      MembershipService,
      () => (this.isLeading ? membership : undefined),
      () => this.#leaderConnection()?.api(MembershipService) ?? refuse(),
    );
    this.#apis.set(MembershipService, passed);
  }

  #leaderAddr(): string | undefined {
    const status = this.#host?.status();
    return status?.members.find(({ id }) => id === status.leaderId)?.controlAddr;
  }

  #leaderConnection(): Connection | undefined {
    const addr = this.#leaderAddr();
    if (addr === undefined) return undefined;
    if (this.#link?.addr !== addr || !this.#link.connection.open) {
      this.#link?.connection.close();
      const connection = this.#world.wire.connect(this, () => this.#world.manager(addr));
      this.#link = { addr, connection };
    }
    return this.#link.connection;
  }
}
