/** Asks the managers to stop, start, restart or remove services, and reports their progress. They finish without the client. */
import type { IntentRequest, IntentTarget as Target } from "../../contract/api/intent-types.ts";
import { DETACHED_LABEL, FILES_OF_LABEL } from "../../contract/api/labels.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { StackStep } from "../../contract/api/stack-types.ts";
import { intentProgress, notRemoved } from "../../contract/views/intent.ts";
import { ifFound, send, type Requests } from "../api.ts";
import { polls, type Polling } from "../progress/poll.ts";

/** The most service IDs in one request, because a URL has a size limit. */
const IDS_MAX = 200;
/** A long chain of dependencies is followed this many services at a time. Reading all at each step would cost the square of its length. */
const WATCHED_MAX = 25;

/** The words for a service whose turn has come, and for one that is done. */
const WORDS = {
  stop: ["Stopping", "Stopped"],
  start: ["Starting", "Started"],
  restart: ["Restarting", "Started"],
  remove: ["Removing"],
  wait: [],
} as const;

type Watching = Polling & { readonly api: Requests };

async function readServices(api: Requests, ids: readonly string[]): Promise<readonly Service[]> {
  const services: Service[] = [];
  for (let at = 0; at < ids.length; at += IDS_MAX) {
    const filters = { id: ids.slice(at, at + IDS_MAX) };
    services.push(...(await send(api, "GET /services", { query: { filters } })));
  }
  return services;
}

/** Sends the request, and waits until it is done. Throws if it cannot go on, or a later request has replaced it. */
export async function runIntent(
  work: Watching,
  body: IntentRequest,
  onStep: (target: Target, word: string) => void,
  onRecorded?: () => void,
): Promise<void> {
  const recorded = await send(work.api, "POST /skep/v1/intents", { body });
  onRecorded?.();
  for (const text of recorded.Warnings) work.onWarning(`Warning: ${text}`);
  const shown = new Map<Target, number>();
  async function watch(Targets: readonly Target[], isWhole: boolean): Promise<void> {
    const ids = Targets.map(({ ID }) => ID);
    for await (const services of polls(() => readServices(work.api, ids), work)) {
      const progress = intentProgress(body, { ...recorded, Targets }, services);
      for (const target of Targets) {
        const { Action = "wait", Phase, Error, Warning } = progress.intents.get(target.ID) ?? {};
        const before = shown.get(target) ?? 0;
        const reached = Phase === "begun" ? 1 : Phase === "done" && !Error ? 2 : 0;
        if (reached <= before) continue;
        shown.set(target, reached);
        for (const word of WORDS[Action].slice(before, reached)) onStep(target, word);
        if (Warning && Action !== "remove") work.onWarning(`Warning: ${Warning}`);
      }
      if (isWhole && progress.error) throw progress.error;
      if (isWhole ? progress.isOver : progress.isSettled) return;
    }
  }
  const targets = recorded.Targets.filter(({ Kind }) => Kind === "service");
  for (let at = 0; targets.length > WATCHED_MAX && at < targets.length; at += WATCHED_MAX)
    await watch(targets.slice(at, at + WATCHED_MAX), false);
  await watch(targets, true);
  for (const target of recorded.Targets.slice(targets.length)) {
    const { Kind, ID: id } = target;
    if (targets.length > 0 && (await ifFound(send(work.api, `GET /${Kind}s/:id`, { id }))))
      throw notRemoved(target);
    onStep(target, "Removing");
  }
}

/** {@link runIntent} for a removal. With only a `Stack`, it removes everything of that stack, apart from volumes. */
export function removeInOrder(
  work: Watching & { readonly onStep: (step: StackStep) => void },
  what: Omit<IntentRequest, "Action">,
): Promise<void> {
  return runIntent(work, { Action: "remove", ...what }, (target) =>
    work.onStep({ Action: "remove", ...target }),
  );
}

/** The services that `compose run --detach` has left. They do not have the stack's label, so no deployment touches them. */
export function detachedRunsOf(api: Requests, stack: string): Promise<readonly Service[]> {
  const filters = { label: [`${FILES_OF_LABEL}=${stack}`, DETACHED_LABEL] };
  return send(api, "GET /services", { query: { filters } });
}
