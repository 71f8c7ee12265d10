import type { LocalNodeState } from "../api/swarm-node.ts";
import { KeyStore } from "../ca/key-store.ts";
import { isRemovedNodeError } from "../ca/removed-node.ts";
import { abortable, cancelled } from "../lib/abort.ts";
import { failedPrecondition, isSwarmError, messageOf, unavailable } from "../lib/errors.ts";
import { DOCKER_TEXTS } from "../model/docker-texts.ts";
import type { TlsMaterial } from "../proto/node-tls.ts";
import { certificateOf } from "./certificate.ts";
import { hostAddresses } from "./host-facts.ts";
import { Member, type MemberModules, type MemberStart } from "./member.ts";
import { withHolders } from "./own-addresses.ts";
import type { SavedMembership } from "./state-dir.ts";
import { clearMembership } from "./worker-half.ts";

/** Whether the manager's state needs the cluster's unlock key, or a different one from the key given. */
export const isLocked = (error: unknown): boolean =>
  isSwarmError(error, "unauthenticated") ||
  (isSwarmError(error, "failed-precondition") && error.details["locked"] !== undefined);

/** The state of the node's membership, and the steps that change it. One change runs at a time. */
export class Membership {
  /** The last key given to unlock the state of a manager that is not running. Secret: it is kept in memory only. */
  unlockKey: Uint8Array | null = null;
  readonly #modules: MemberModules;
  readonly #onFailure: (error: unknown) => void;
  #state: LocalNodeState;
  #error = "";
  #member: Member | undefined;
  #awaited: MemberStart | undefined;
  /** The change in progress. */
  #change: Promise<unknown> | undefined;
  #evicting: Promise<void> = Promise.resolve();
  readonly #life = new AbortController();

  constructor(modules: MemberModules, isSaved: boolean, onFailure: (error: unknown) => void) {
    this.#modules = modules;
    this.#state = isSaved ? "pending" : "inactive";
    this.#onFailure = onFailure;
  }

  get state(): LocalNodeState {
    return this.#state;
  }

  get error(): string {
    return this.#error;
  }

  get member(): Member | undefined {
    return this.#member;
  }

  /** The membership that starts as soon as the machine has its address. */
  get awaited(): MemberStart | undefined {
    return this.#state === "pending" ? this.#awaited : undefined;
  }

  get isChanging(): boolean {
    return this.#change !== undefined;
  }

  /** Settles when the tasks are gone after the node was removed from its swarm. */
  get evicting(): Promise<void> {
    return this.#evicting;
  }

  /** Aborts when swarmd stops. */
  get life(): AbortSignal {
    return this.#life.signal;
  }

  /** Resolves when the change in progress has ended. Its caller gets its error. */
  async settled(): Promise<void> {
    await this.#change?.catch(() => {});
  }

  dropMember(): void {
    this.#member = undefined;
  }

  /** Drops the reference to a stopped member that will restart. `reason` tells users what it waits for. */
  suspend(reason: string, awaited?: MemberStart): void {
    this.#member = undefined;
    this.#awaited = awaited;
    this.#state = "pending";
    this.#error = reason;
  }

  /** Clears what the membership `saved` has left on this machine, if given, and wipes the node's state. Returns what `wipe` does. */
  async forget(
    saved: SavedMembership | undefined,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { state, log } = this.#modules;
    try {
      if (saved) await clearMembership(saved, this.#modules, signal);
    } catch (error) {
      signal.throwIfAborted();
      log.warn({ err: error }, "could not clean up after the node's tasks");
    }
    const kept = await state.wipe();
    this.unlockKey = null;
    this.#awaited = undefined;
    this.#state = "inactive";
    this.#error = "";
    return kept;
  }

  /** Stops the node without leaving the swarm. */
  async stop(): Promise<void> {
    this.#life.abort(cancelled("swarmd stops"));
    await this.settled();
    await this.#member?.stop();
  }

  requireMember(): Member {
    if (this.#member) return this.#member;
    if (this.#state === "pending")
      throw unavailable(this.#error || "the node is starting: try again");
    throw failedPrecondition("this node is not part of a swarm");
  }

  /**
   * Runs a change of membership, unless another one is in progress. The change completes even if `asker` aborts,
   * because an interrupted one would leave half a membership.
   */
  begin<T>(asker: AbortSignal, change: (signal: AbortSignal) => Promise<T>): Promise<T> {
    if (this.#change) {
      const text = "the node is joining or leaving a swarm; try again in a moment";
      return Promise.reject(unavailable(text));
    }
    const running = change(this.#life.signal).finally(() => {
      this.#change = undefined;
    });
    this.#change = running;
    running.catch((error: unknown) => {
      if (!asker.aborted || this.#life.signal.aborted) return;
      const { log } = this.#modules;
      log.warn(
        { reason: messageOf(error) },
        "a change of membership failed after its client had disconnected",
      );
    });
    return abortable(running, asker);
  }

  /** Creates or joins a swarm. The node's state is `pending` from the start, since this can take long. */
  beginFirst<T>(asker: AbortSignal, change: (signal: AbortSignal) => Promise<T>): Promise<T> {
    return this.begin(asker, async (signal) => {
      this.#state = "pending";
      try {
        return await change(signal);
      } finally {
        // The change failed before there was a membership.
        if (this.#state === "pending") this.#state = "inactive";
      }
    });
  }

  async enterOrClean(start: MemberStart, signal: AbortSignal): Promise<void> {
    try {
      await this.enter(start, signal);
      await this.#modules.state.save(this.#member?.saved ?? start.saved);
    } catch (error) {
      // Leave nothing half done: the next attempt starts from scratch.
      await this.#member?.stop();
      this.#member = undefined;
      await this.#modules.state.wipe();
      this.#state = "inactive";
      this.#error = "";
      throw error;
    }
  }

  #keyStore(unlockKey: Uint8Array | null): KeyStore {
    return new KeyStore({ stateDirectory: this.#modules.state.path, unlockKey }, this.#modules);
  }

  async newMembership(
    saved: SavedMembership,
    material: TlsMaterial,
    unlockKey: Uint8Array | null,
  ): Promise<MemberStart> {
    const keys = this.#keyStore(unlockKey);
    await keys.save(material);
    return { saved, material, keys, unlockKey };
  }

  /** Returns how a saved membership starts, with a usable certificate. If there is none, the node's state tells why. */
  async earlierMembership(
    saved: SavedMembership,
    unlockKey: Uint8Array | null,
  ): Promise<MemberStart> {
    const keys = this.#keyStore(unlockKey);
    try {
      const material = await certificateOf(saved, unlockKey, { ...this.#modules, keys });
      return { saved, material, keys, unlockKey };
    } catch (error) {
      this.#fail(error);
      throw error;
    }
  }

  async enter(start: MemberStart, signal: AbortSignal): Promise<void> {
    this.#state = "pending";
    this.#error = "";
    this.#awaited = undefined;
    try {
      const saved = withHolders(start.saved, hostAddresses());
      const member = await Member.open({ ...start, saved }, this.#modules, signal);
      this.#member = member;
      this.#state = "active";
      void member.ended().catch((error) => this.#ended(member, error));
    } catch (error) {
      this.#fail(error);
      throw error;
    }
  }

  /**
   * A node that was removed from the swarm stops its tasks and reports that until it is told to leave. After any
   * other failure swarmd cannot continue.
   */
  async #ended(member: Member, error: unknown): Promise<void> {
    // A stop interrupts a manager that is still starting.
    if (this.#life.signal.aborted && isSwarmError(error, "aborted", "cancelled")) return;
    if (!isRemovedNodeError(error)) {
      this.#fail(error);
      return;
    }
    this.#modules.log.error({ err: error }, "the node was removed from the swarm");
    this.#state = "error";
    this.#error = messageOf(error);
    await this.settled();
    if (this.#member !== member) return;
    this.#evicting = this.begin(this.#life.signal, async (signal) => {
      await member.evict(signal);
      this.#member = undefined;
    }).catch((failure: unknown) => this.#fail(failure));
  }

  #fail(error: unknown): void {
    this.#state = isLocked(error) ? "locked" : "error";
    this.#error = isLocked(error) ? DOCKER_TEXTS.locked : messageOf(error);
    if (this.#member) this.#onFailure(error);
  }
}
