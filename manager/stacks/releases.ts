/** The state of a stack's releases. That of the latest follows from its services until it is final, and is stored then. */
import { hash } from "node:crypto";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { ReleaseState } from "../../contract/api/stack-record-types.ts";
import type { KeptFile } from "../../contract/api/stack-types.ts";
import { imagesOf } from "../../model/containers.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { isWaiting } from "../../model/release.ts";
import { changedAt, rolloutsOf } from "../../model/rollout.ts";
import { isUpdating } from "../../model/update-options.ts";
import { make } from "../../proto/codec.ts";
import {
  UpdateStatusState,
  type Service,
  type Stack,
  type StackRelease,
  type StackSpec,
} from "../../proto/generated.ts";
import type { Controller, WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";

const RELEASES_MAX = 10;
const FILES_MAX = 20;
const TEXT_CHARS_MAX = 500;

/** How often a release is looked at. Tasks change too often to follow their events, and a failed release may still recover. */
const LOOK_MS: Readonly<Record<string, number>> = {
  "rolling-out": 1_000,
  done: 1_000,
  failed: 10_000,
};
/** A final state is left out of the store until all managers know its field. */
const STORE_AGAIN_MS = 60_000;

function servicesOf(view: StoreView, { id }: Stack): readonly Service[] {
  return [...view.service.by("stack", id)].filter((one) => !one.stepOf && !one.isOneOff);
}

function judged(view: StoreView, stack: Stack, release: StackRelease, nowMs: number): StackRelease {
  const sinceMs = release.timeMs;
  const is = (state: ReleaseState, reason = ""): StackRelease => ({
    ...release,
    state,
    reason: reason.slice(0, TEXT_CHARS_MAX),
  });
  const all = servicesOf(view, stack);
  // A stopped service shows nothing about the release, and is judged when it is started.
  const services = all.filter(({ spec }) => !spec?.stopped);
  if (services.length === 0) return is(all.length === 0 ? "unknown" : "stopped");
  const asked = (service: Service): "update" | "nothing" | undefined => {
    const changedMs = changedAt(service);
    // A rollback that the release itself has asked for has not undone it, even if it was continued later.
    const isOwn = release.returnsTo > 0 && changedMs <= sinceMs;
    if (!isOwn && (service.updateStatus?.startedAtMs ?? 0) > sinceMs) return "update";
    return changedMs > (stack.releases.at(-2)?.timeMs ?? 0) ? undefined : "nothing";
  };
  const rollouts = rolloutsOf(view, services, { nowMs, sinceMs, asked });
  const open = rollouts.flatMap((one, at) =>
    one.state === "running" ? [] : { ...one, service: services[at]! },
  );
  const isRolling = open.some(({ state }) => state === "converging");
  const undone = open.find((one) => one.isUndone && one.state === "failed");
  const [failed] = open.filter(({ state }) => state !== "converging");
  if (isRolling || (!failed && services.some(isWaiting))) return is("rolling-out");
  // Nobody has watched a release of 0.6.0. What has happened after its update, or after a later change, says nothing about it.
  const isLater = (one: Service): boolean =>
    changedAt(one) > sinceMs || one.updateStatus?.state === UpdateStatusState.COMPLETED;
  if (failed && release.files.length === 0 && open.every(({ service }) => isLater(service)))
    return is("unknown");
  if (undone) return is("rolled-back", `${nameOf(undone.service)}: ${undone.reason}`);
  return failed ? is("failed", `${nameOf(failed.service)}: ${failed.reason}`) : is("done");
}

/** The record with a state for each release. Releases before 0.7.0 stored none. */
export function withReleaseStates(view: StoreView, stack: Stack, nowMs: number): Stack {
  const releases = stack.releases.map((release, at) => {
    if (release.state !== "") return release;
    const isLatest = at === stack.releases.length - 1;
    return isLatest ? judged(view, stack, release, nowMs) : { ...release, state: "unknown" };
  });
  return { ...stack, releases };
}

/** Each kept file as `PATH@DIGEST`. Any operator can write the text. */
function filesIn(text: string): readonly string[] {
  try {
    return (JSON.parse(text) as { readonly Files: readonly KeptFile[] }).Files.slice(
      0,
      FILES_MAX,
    ).map(
      ({ Path, Data }) =>
        `${Path.slice(-TEXT_CHARS_MAX)}@${hash("sha256", Buffer.from(Data, "base64")).slice(0, 12)}`,
    );
  } catch {
    return [];
  }
}

interface NextRelease extends Pick<StackRelease, "timeMs" | "person"> {
  readonly spec?: StackSpec;
  readonly services: readonly Service[];
  readonly returnsTo?: number | undefined;
}

/**
 * The releases of `stack`, and one more. The earlier ones keep the state that they have in `view`, which is from before the
 * change. A rollback undoes all that came after its target.
 */
export function withRelease(
  view: StoreView,
  stack: Stack,
  next: NextRelease,
): readonly StackRelease[] {
  const { spec, services, timeMs, person, returnsTo = 0 } = next;
  const images = [...new Set(services.flatMap((one) => imagesOf(one.spec?.task)))].toSorted();
  const number = (stack.releases.at(-1)?.number ?? 0) + 1;
  const earlier = withReleaseStates(view, stack, timeMs).releases.map((one) => {
    if (returnsTo > 0 && one.number > returnsTo) return { ...one, state: "rolled-back" };
    const isOpen = one.state === "rolling-out" || one.state === "stopped";
    return isOpen ? { ...one, state: "superseded" } : one;
  });
  const files = filesIn(spec?.files ?? "");
  const release = make("StackRelease", { number, timeMs, person, images, files, returnsTo });
  return [...earlier, release].slice(-RELEASES_MAX);
}

/** Stores the state of a release once it is final, so that a later crash for another reason does not change it. */
export class ReleaseRecorder implements Controller {
  readonly kinds = ["stack", "service"] as const;
  readonly isolation: Isolation;
  readonly #modules: WithStore<"clock" | "log">;
  /** When each stack is looked at next, monotonic. */
  readonly #dueAtMs = new Map<string, number>();

  constructor(modules: WithStore<"clock" | "log">) {
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "releases", kind: "stack" }, modules);
  }

  init(view: StoreView): void {
    for (const { id } of view.stack.all()) this.retry(id);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "stack") this.retry(event.object.id);
    if (event.kind === "service") this.retry(labelOf(event.object.spec, STACK_LABEL));
  }

  retry(name: string): void {
    this.#dueAtMs.set(name, 0);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    const nowMs = clock.monotonic();
    for (const [name] of [...this.#dueAtMs].filter(([, atMs]) => atMs <= nowMs)) {
      this.#dueAtMs.delete(name);
      if (!this.isolation.attempt(name, () => this.#finished(store.view, name))) continue;
      await store.update((tx) => {
        const stack = this.#finished(tx.view, name);
        if (stack) tx.update("stack", stack);
      }, signal);
    }
    const nextMs = [...this.#dueAtMs.values()].reduce((a, b) => Math.min(a, b), Infinity);
    return nextMs === Infinity ? undefined : nextMs - clock.monotonic();
  }

  /** The record to store, if its latest release has just become final. Otherwise it notes when to look again. */
  #finished(view: StoreView, name: string): Stack | undefined {
    const { clock } = this.#modules;
    const stack = view.stack.get(name);
    const latest = stack?.releases.at(-1);
    if (!stack || latest?.state !== "") return undefined;
    const release = judged(view, stack, latest, clock.now());
    // The last tasks of an update can still fail it after it has reported success.
    const isDone =
      release.state === "done" &&
      !servicesOf(view, stack).some((one) => isUpdating(one) && !one.spec?.stopped);
    const isFinal = isDone || release.state === "rolled-back";
    const lookMs = isFinal ? STORE_AGAIN_MS : LOOK_MS[release.state];
    if (lookMs && !this.#dueAtMs.has(name)) this.#dueAtMs.set(name, clock.monotonic() + lookMs);
    return isFinal ? { ...stack, releases: stack.releases.with(-1, release) } : undefined;
  }
}
