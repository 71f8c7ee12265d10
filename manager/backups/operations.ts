/**
 * Runs the operations on data (docs/decisions/0034-operations-on-data.md). Each is stored before it has any effect, and
 * made in attempts. An attempt starts from the beginning, so a new leader continues an operation by making another one.
 */
import { abortable, cancelled, onAbort } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import {
  failedPrecondition,
  hasReason,
  isSwarmError,
  messageOf,
  SwarmError,
} from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { ownerOf } from "../../model/owner.ts";
import { make, type Fields } from "../../proto/codec.ts";
import { DataOperationPhase as Phase, type DataOperation } from "../../proto/generated.ts";
import { runController } from "../store/controller.ts";
import { Busy } from "../node-work/leases.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { Attempt, FinalFailure, TEXT_CHARS_MAX } from "./attempt.ts";
import { hasEnded, isAlike, OperationTable } from "./operation-table.ts";

const MINUTE_MS = 60_000;
const ATTEMPT_HOURS_MAX = 12;
/** With the delays below, an operation is given up after about three hours. */
const ATTEMPTS_MAX = 10;
/**
 * The limit for attempts that fail with `pause-too-long`. Each pauses a service for the longest allowed time, and the
 * volume will hardly be read faster next time.
 */
const LONG_PAUSE_ATTEMPTS_MAX = 2;
/**
 * A recovery (of a lost node's volumes from backups) replaces data, so it gets few attempts. Hours later, the lost node
 * may have come back and be merely rebooting.
 */
const RECOVERY_ATTEMPTS_MAX = 3;
/** A recovery also has a time limit, because the swarm may be without a leader between two attempts. */
export const RECOVERY_MINUTES_MAX = 15;
/** The delay after a failure doubles from the first of these to the second. */
const RETRY_MS = { first: 30_000, max: 60 * MINUTE_MS };
/** The delay after an attempt that could not be recorded, or that found its volumes in use by another operation. */
const AGAIN_MS = 5_000;
/** How many operations run at once. A team gets a part, so that its commands cannot hold up all others. */
const RUNNING_MAX = { all: 64, team: 16 };
/** How many backups of the swarm's schedule run at once. They are all due at the same time, and each interrupts a service. */
const SWARM_BACKUPS_MAX = 2;

/** The error of a move whose client or leader has gone. That may have happened before or after the replica changed nodes. */
export const MOVE_INTERRUPTED = 'it was interrupted. "swarm volume ls" shows where the data is';

/** Makes one attempt at an operation, and throws if that fails. */
export type Handler = (
  operation: DataOperation,
  modules: DataModules,
  attempt: Attempt,
  operations: Operations,
) => Promise<void>;

/** Inputs that only the waiting client provides. They are not stored, so a later attempt lacks them. */
export interface Extras {
  /** The passphrase for encrypted backups, used instead of the leader's. */
  readonly passphrase?: string;
  /** Replaces the default handler, for work that needs the client, such as a download or an upload. */
  readonly handler?: Handler;
}

interface Failure {
  readonly error: unknown;
}

/** A client that waits for its operation. */
interface Waiter extends Extras {
  readonly client: Client;
  readonly settle: (failure: Failure | undefined) => void;
}

export class Operations {
  readonly table: OperationTable;
  readonly #modules: DataModules;
  readonly #handler: Handler;
  readonly #waiters = new Map<string, Waiter>();
  /** The team whose service each running operation is about, by the operation's id. */
  readonly #running = new Map<string, string>();
  /**
   * The earliest next attempt, by operation ID, on the monotonic clock. It applies even if the retry delay could not be
   * stored.
   */
  readonly #notBeforeMs = new Map<string, number>();
  /** The IDs of the moves that run on this leader. */
  readonly #moves = new Set<string>();
  #wake: () => void = () => {};

  constructor(modules: DataModules, handler: Handler) {
    this.table = new OperationTable(modules);
    this.#modules = modules;
    this.#handler = handler;
  }

  /** Starts the operations that are due, until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const scope = new Scope(signal);
    try {
      await runController(
        {
          kinds: ["dataOperation"],
          init: (_, wake) => (this.#wake = wake),
          act: () => Promise.resolve(this.#startDue(scope)),
        },
        this.#modules,
        scope.signal,
      );
    } finally {
      await scope.close();
    }
  }

  /**
   * Stores an operation. It replaces one of its kind that is waiting for another attempt.
   * @param onId only for an operation that a client waits for
   */
  async begin(
    fields: Fields<DataOperation>,
    signal: AbortSignal,
    onId?: (id: string) => void,
  ): Promise<void> {
    const dueAtMs = this.#modules.clock.now();
    const wanted = make("DataOperation", { ...fields, dueAtMs });
    if (this.isUnderWay(wanted))
      throw failedPrecondition(
        `the ${wanted.kind} operation on ${wanted.subject} is under way already. Next: swarm backup operations`,
      );
    for (const old of this.#openAlike(wanted)) {
      // A user's backup is never retried, so it must not cancel the retries of a scheduled one.
      if (onId && wanted.backup) continue;
      const error = old.error || "a later operation has replaced it";
      await this.table.change(
        old.id,
        (one) => ({ ...one, phase: Phase.FAILED, untilMs: dueAtMs, error }),
        signal,
      );
    }
    await this.table.create(wanted, signal, onId);
    this.#wake();
  }

  /**
   * Stores an operation, and passes its progress and result to `client`. A failure is not retried, since the user can
   * decide what to do. If the client disconnects, the operation is cancelled, unless it has called
   * {@link Attempt.mustFinish}. After a change of leader, it continues without the client.
   */
  async perform(fields: Fields<DataOperation>, client: Client, extras: Extras = {}): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<Failure | undefined>();
    let id = "";
    try {
      await this.begin(fields, client.signal, (given) => {
        id = given;
        this.#waiters.set(id, { ...extras, client, settle: resolve });
      });
      // If the client aborts while an attempt runs, wait until that attempt has cleaned up.
      const failure = await abortable(promise, client.signal).catch((error: unknown) =>
        this.#running.has(id) ? promise : { error },
      );
      if (failure) throw failure.error;
    } finally {
      if (!this.#isUnfinished(id)) this.#waiters.delete(id);
      this.#wake();
    }
  }

  /**
   * Runs `move` at once, and stores that it runs and how it has ended. It is neither queued nor retried. If its result is
   * not stored, as after a change of leader, it gets an attempt, which fails with {@link MOVE_INTERRUPTED}.
   * @param life aborts when the leadership ends
   */
  async recordMove(
    fields: Fields<DataOperation>,
    move: () => Promise<void>,
    client: Client,
    life: AbortSignal,
  ): Promise<void> {
    const { clock, log } = this.#modules;
    const begun = { kind: "move", phase: Phase.RUNNING, attempts: 1, dueAtMs: clock.now() };
    let id = "";
    let failure: Failure | undefined;
    try {
      await this.table.create(
        { ...fields, ...begun, step: "move", stepSinceMs: begun.dueAtMs },
        client.signal,
        (given) => this.#moves.add((id = given)),
      );
      await move();
    } catch (error) {
      failure = { error: client.signal.aborted ? cancelled(MOVE_INTERRUPTED) : error };
      throw error;
    } finally {
      try {
        if (this.#isUnfinished(id))
          await this.table.change(
            id,
            (one) => afterAttempt(one, failure, false, clock.now()),
            life,
          );
      } catch (error) {
        const { subject } = fields;
        log.warn({ subject, reason: messageOf(error) }, "the result of a move was not stored");
      }
      this.#moves.delete(id);
      this.#wake();
    }
  }

  /**
   * Whether {@link begin} would refuse such an operation now. The stored phase is not enough: an attempt starts before
   * RUNNING is stored, and ends after its result is stored.
   */
  isUnderWay(fields: Fields<DataOperation>): boolean {
    return this.#openAlike(make("DataOperation", fields)).some(
      ({ id }) => this.#running.has(id) || this.#waiters.has(id),
    );
  }

  #openAlike(wanted: DataOperation): readonly DataOperation[] {
    if (isStream(wanted)) return [];
    return this.table.all().filter((one) => !hasEnded(one) && isAlike(one, wanted));
  }

  #isUnfinished(id: string): boolean {
    const operation = this.table.get(id);
    return operation !== undefined && !hasEnded(operation);
  }

  /** Returns the time until the next operation is due. */
  #startDue(scope: Scope): number | undefined {
    const { clock, store } = this.#modules;
    let nextMs = Infinity;
    const open = this.table
      .all()
      .filter((one) => !hasEnded(one) && !this.#running.has(one.id) && !this.#moves.has(one.id));
    for (const operation of open.sort((a, b) => a.dueAtMs - b.dueAtMs)) {
      const { id, phase, untilMs, serviceId } = operation;
      // An operation that is stored as RUNNING was left by an earlier leader, and is due at once. So is one whose delay
      // exceeds the maximum, which only a wrong clock causes.
      const storedMs = phase === Phase.WAITING ? untilMs - clock.now() : 0;
      const waitMs = Math.max(
        storedMs > RETRY_MS.max ? 0 : storedMs,
        (this.#notBeforeMs.get(id) ?? 0) - clock.monotonic(),
      );
      const team = ownerOf(store.view.service.get(serviceId)?.spec ?? null);
      if (waitMs > 0) nextMs = Math.min(nextMs, waitMs);
      else if (this.#hasRoomFor(team) && !this.#runsAlike(operation) && this.#hasTurn(operation)) {
        this.#running.set(id, team);
        this.#notBeforeMs.delete(id);
        scope.run((signal) => this.#run(operation, signal));
      }
    }
    return nextMs === Infinity ? undefined : nextMs;
  }

  /**
   * Whether an operation of the same kind and subject runs. A scheduled retry beside a user's backup could give two
   * backups the same ID.
   */
  #runsAlike(operation: DataOperation): boolean {
    const running = [...this.#running.keys()].flatMap((id) => this.table.get(id) ?? []);
    return !isStream(operation) && running.some((one) => isAlike(one, operation));
  }

  #hasTurn(operation: DataOperation): boolean {
    const { view } = this.#modules.store;
    const isOfSwarm = ({ id, backup, serviceId }: DataOperation): boolean =>
      Boolean(backup) && !this.#waiters.has(id) && !view.service.get(serviceId)?.spec?.volumeBackup;
    if (!isOfSwarm(operation)) return true;
    const running = [...this.#running.keys()].flatMap((id) => this.table.get(id) ?? []);
    return running.filter(isOfSwarm).length < SWARM_BACKUPS_MAX;
  }

  #hasRoomFor(team: string): boolean {
    const ofTeam = [...this.#running.values()].filter((one) => team !== "" && one === team);
    return this.#running.size < RUNNING_MAX.all && ofTeam.length < RUNNING_MAX.team;
  }

  async #run(operation: DataOperation, life: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    const { id } = operation;
    const waiter = this.#waiters.get(id);
    let failure: Failure | undefined;
    try {
      await this.#attempt(operation, waiter, life);
    } catch (error) {
      failure = { error };
    }
    try {
      // A manager that is losing leadership records nothing: the next leader continues the operation.
      if (life.aborted || isSwarmError(failure?.error, "not-leader")) return;
      if (failure) {
        const { kind, subject } = operation;
        // Log only the first line of the error of a restore drill (a test restore). The rest is its check command's
        // output, which may contain the application's data.
        const [first] = messageOf(failure.error).split("\n");
        const reason = kind === "drill" ? first : messageOf(failure.error);
        log.error({ kind, subject, reason }, "an operation on volumes has failed");
      }
      await this.table.change(
        id,
        (one) => afterAttempt(one, failure, !this.#waiters.has(id), clock.now()),
        life,
      );
    } catch (error) {
      log.warn(
        { subject: operation.subject, reason: messageOf(error) },
        "the result of an operation on volumes was not stored",
      );
      this.#modules.faults?.failed({ loop: "dataOperations", kind: "operation", id }, error);
    } finally {
      this.#running.delete(id);
      if (this.#isUnfinished(id)) this.#notBeforeMs.set(id, clock.monotonic() + AGAIN_MS);
      else this.#waiters.delete(id);
      waiter?.settle(failure);
      this.#wake();
    }
  }

  async #attempt(
    operation: DataOperation,
    waiter: Waiter | undefined,
    life: AbortSignal,
  ): Promise<void> {
    const { clock, store, backupPassphrase } = this.#modules;
    const limitMs = ATTEMPT_HOURS_MAX * 60 * MINUTE_MS;
    const late = new SwarmError("deadline", `it has taken more than ${ATTEMPT_HOURS_MAX} hours`);
    using link = deadline(clock, limitMs, life, late);
    const client = waiter?.client;
    const forget = client && onAbort(client.signal, () => link.abort(client.signal.reason));
    try {
      link.signal.throwIfAborted();
      const team = store.view.team.get(operation.teamId);
      if (operation.teamId !== "" && !team) throw new SwarmError("denied", "its team was removed");
      const isLate = Math.abs(clock.now() - operation.dueAtMs) > RECOVERY_MINUTES_MAX * MINUTE_MS;
      if (operation.recovery && !waiter && isLate) {
        const text = `it is not continued more than ${RECOVERY_MINUTES_MAX} minutes after its command. If you still want it, run the command again`;
        const cause = operation.error || "it was interrupted";
        throw new SwarmError("cancelled", `${text}. The last attempt: ${cause}`);
      }
      // Store the attempt before any work, so that a leader with a full disk does not repeat work that it cannot record.
      const begun = {
        phase: Phase.RUNNING,
        untilMs: clock.now() + limitMs,
        step: "",
        stopped: [],
        warning: "",
      };
      await this.table.change(
        operation.id,
        (one) => ({ ...one, ...begun, attempts: one.attempts + 1 }),
        life,
      );
      const passphrase = waiter?.passphrase;
      const modules: DataModules = {
        ...this.#modules,
        team,
        isForced: operation.isForced,
        backupPassphrase: passphrase ? () => Promise.resolve(passphrase) : backupPassphrase,
      };
      const leaveClient = (): void => {
        forget?.();
        this.#waiters.delete(operation.id);
      };
      await using attempt = new Attempt(operation.id, this.table, {
        clock,
        link,
        client,
        leaveClient,
      });
      await (waiter?.handler ?? this.#handler)(operation, modules, attempt, this);
    } catch (error) {
      link.signal.throwIfAborted();
      throw error;
    } finally {
      forget?.();
    }
  }
}

function isStream({ kind }: DataOperation): boolean {
  return kind === "download" || kind === "upload";
}

function afterAttempt(
  operation: DataOperation,
  failure: Failure | undefined,
  mayRetry: boolean,
  nowMs: number,
): DataOperation {
  const over = { ...operation, untilMs: nowMs, stopped: [] };
  if (!failure) return { ...over, phase: Phase.SUCCEEDED, step: "", error: "" };
  const { attempts } = operation;
  const error = messageOf(failure.error).slice(0, TEXT_CHARS_MAX);
  if (mayRetry && failure.error instanceof Busy)
    return {
      ...over,
      phase: Phase.WAITING,
      attempts: attempts - 1,
      untilMs: nowMs + AGAIN_MS,
      error,
    };
  // Once the data is restored, a retry does not help a replica that fails to start.
  const isDone = operation.restore?.isDone;
  if (
    !mayRetry ||
    isDone ||
    failure.error instanceof FinalFailure ||
    isStream(operation) ||
    attempts >= (operation.recovery ? RECOVERY_ATTEMPTS_MAX : ATTEMPTS_MAX) ||
    (hasReason(failure.error, "pause-too-long") && attempts >= LONG_PAUSE_ATTEMPTS_MAX) ||
    hasReason(failure.error, "drill-failed") ||
    isSwarmError(failure.error, "denied", "cancelled")
  )
    return { ...over, phase: Phase.FAILED, error };
  const delayMs = Math.min(RETRY_MS.max, RETRY_MS.first * 2 ** (attempts - 1));
  return { ...over, phase: Phase.WAITING, untilMs: nowMs + delayMs, error };
}
