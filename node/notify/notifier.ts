import type { Facts } from "../../manager/health/facts.ts";
import {
  failedAlertInput,
  leaderlessAlertInput,
  leaderAlertInput,
  QUORUM_HOLDS,
  type AlertInput,
} from "../../manager/health/notices/alert-input.ts";
import { linked } from "../../lib/abort.ts";
import { messageOf } from "../../lib/errors.ts";
import type { Store } from "../../manager/store/store.ts";
import { senderOf, type Sender } from "../../model/notification.ts";
import { ownerOf } from "../../model/owner.ts";
import type { Receiver } from "../../proto/generated.ts";
import type { RaftStatus } from "../../raft/index.ts";
import { NotificationLogFile } from "./log-file.ts";
import { Outbox, type NotificationLogStore, type OutboxModules } from "./outbox.ts";
import { replicatedLogStore } from "./replicated-log.ts";

export interface NotifyingManager {
  readonly store: Pick<Store, "view" | "update">;
  readonly raft: { status(): Pick<RaftStatus, "id" | "members" | "leaderId" | "leading"> };
}

export interface NotifierModules extends OutboxModules {
  /** Undefined while this node is not a manager. */
  readonly manager: () => NotifyingManager | undefined;
  /** Gathers the facts for the health checks as an operator of `team`; as an admin if that is empty. */
  readonly facts: (signal: AbortSignal, team: string) => Promise<Facts>;
}

/** The outboxes of one leadership term, by receiver. */
interface Leadership {
  readonly manager: NotifyingManager;
  readonly term: number;
  readonly outboxes: Map<string, Outbox>;
}

function ownSender({ store: { view }, raft }: NotifyingManager): Sender {
  const { id, members } = raft.status();
  const nodeId = members.find((member) => member.id === id)?.nodeId ?? "";
  const [cluster] = view.cluster.all();
  return senderOf(cluster, view.node.get(nodeId), nodeId);
}

/**
 * The findings for the receivers of `team`. `swarm doctor` also shows a team the findings about nodes and shared
 * networks, but its receivers get only those about its own objects.
 */
function partOf(
  team: string,
  input: AlertInput,
  { store: { view } }: NotifyingManager,
): AlertInput {
  const isOwn = ({ Subject: { Kind, ID } }: AlertInput["findings"][number]): boolean =>
    Kind !== "cluster" && Kind !== "node" && ownerOf(view[Kind].get(ID)?.spec) === team;
  return team === "" ? input : { ...input, findings: input.findings.filter(isOwn) };
}

/**
 * Sends findings (problems that the health checks report) to receivers (webhooks). The leader reports all findings, and
 * saves its notification logs (what was reported, and what is still to be sent) in the store. A missing leader is
 * reported by each manager that notices it, with notification logs in a file.
 */
export class Notifier {
  readonly #modules: NotifierModules;
  readonly #file: NotificationLogFile;
  /** Outboxes for reporting a missing leader, by receiver. */
  readonly #own = new Map<string, Outbox>();
  #leadership: Leadership | undefined;

  constructor(file: string, modules: NotifierModules) {
    this.#modules = modules;
    this.#file = new NotificationLogFile(file, modules.log);
  }

  /** Examines the swarm, `elapsedMs` after the last round, and sends what is due. */
  async round(elapsedMs: number, signal: AbortSignal): Promise<void> {
    const manager = this.#modules.manager();
    if (!manager) return;
    const { leading: term, leaderId } = manager.raft.status();
    const listeners = [...manager.store.view.receiver.all()].filter(({ spec }) => !spec?.heartbeat);
    const owners = new Set(term === 0 ? [] : listeners.map(({ spec }) => ownerOf(spec)));
    const ofLeader = new Map<string, AlertInput>();
    // The teams are examined concurrently, so that a slow swarm delays the messages by one examination, however many
    // teams there are.
    using examinations = linked(signal);
    await Promise.all(
      [...owners].map(async (team) => {
        const input = await this.#examine(leaderAlertInput, examinations.signal, team);
        ofLeader.set(team, partOf(team, input, manager));
      }),
    );
    const ofQuorum =
      leaderId === 0 ? await this.#examine(leaderlessAlertInput, signal) : QUORUM_HOLDS;
    const receivers = [...manager.store.view.receiver.all()];
    const webhooks = receivers.filter(({ spec }) => !spec?.heartbeat && ownerOf(spec) === "");
    const sender = ownSender(manager);
    const steps = this.#outboxesOf(webhooks, this.#own, ({ id }) => this.#file.logStore(id)).map(
      (outbox): readonly [Outbox, AlertInput] => [outbox, ofQuorum],
    );
    if (term !== 0 && manager.raft.status().leading === term) {
      if (this.#leadership?.manager !== manager || this.#leadership.term !== term)
        this.#leadership = { manager, term, outboxes: new Map() };
      const isLeading = (): boolean => manager.raft.status().leading === term;
      const logStore = (receiver: Receiver): NotificationLogStore =>
        replicatedLogStore(receiver, { ...this.#modules, store: manager.store, isLeading });
      for (const outbox of this.#outboxesOf(receivers, this.#leadership.outboxes, logStore)) {
        const { spec } = outbox.receiver;
        const input = spec?.heartbeat ? QUORUM_HOLDS : ofLeader.get(ownerOf(spec));
        if (input) steps.push([outbox, input]);
      }
    }
    // Use a linked signal, because Node.js warns of many listeners on an ordinary one.
    using work = linked(signal);
    await Promise.all(
      steps.map(([outbox, input]) => outbox.step(input, elapsedMs, sender, work.signal)),
    );
  }

  async #examine(
    judge: (facts: Facts) => AlertInput,
    signal: AbortSignal,
    team = "",
  ): Promise<AlertInput> {
    try {
      return judge(await this.#modules.facts(signal, team));
    } catch (error) {
      signal.throwIfAborted();
      return failedAlertInput(messageOf(error));
    }
  }

  /** Adds and removes outboxes so that there is exactly one for each receiver. */
  #outboxesOf(
    receivers: readonly Receiver[],
    outboxes: Map<string, Outbox>,
    logStoreOf: (receiver: Receiver) => NotificationLogStore,
  ): readonly Outbox[] {
    for (const id of outboxes.keys())
      if (!receivers.some((one) => one.id === id)) outboxes.delete(id);
    for (const receiver of receivers)
      if (!outboxes.has(receiver.id))
        outboxes.set(receiver.id, new Outbox(receiver, logStoreOf(receiver), this.#modules));
    return [...outboxes.values()];
  }
}
