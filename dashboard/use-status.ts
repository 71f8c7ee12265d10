import { useMemo } from "preact/hooks";
import type { Followed } from "../client/follow/follow.ts";
import { statusOf, type Status } from "../client/views/status.ts";
import type { StackRecord } from "../contract/api/stack-record-types.ts";
import { HTTPS_LABEL } from "../contract/sites/site-option.ts";
import type { Site } from "../contract/sites/site-types.ts";
import type { View } from "./screens/view.ts";
import { useAnswer, useRefreshKey, type Answer } from "./use-answer.ts";

export interface PageStatus {
  readonly status: Status;
  /** True until each first answer has come, or failed. */
  readonly isReading: boolean;
  readonly sites: Answer<readonly Site[]>;
  readonly stacks: Answer<readonly StackRecord[]>;
}

/**
 * Reads the sites (domains that the proxy serves). They have no events, so they are also read again whenever the number
 * of ready tasks of their services changes, on which their state depends.
 */
export function useSites(view: View): Answer<readonly Site[]> {
  const ready = view.swarm.services
    .filter(({ Spec }) => Spec.Labels?.[HTTPS_LABEL])
    .map(({ ServiceStatus: of }) => (of?.RunningTasks ?? 0) - (of?.NotReadyTasks ?? 0));
  return useAnswer("GET /skep/v1/sites", {}, `${useRefreshKey(view)} ${ready.join()}`);
}

/**
 * The answer's value, unless the last request failed: the value is then from an earlier request, and may be outdated.
 */
const current = <T>({ value, error }: Answer<T>): T | undefined =>
  error === "" ? value : undefined;

/** The view of `swarm status`. */
export function useStatus(view: View, { health, error }: Followed): PageStatus {
  const { swarm } = view;
  const key = useRefreshKey(view);
  const sites = useSites(view);
  const stacks = useAnswer("GET /skep/v1/stacks", {}, key);
  const offsite = useAnswer("GET /skep/v1/offsite/contents", {}, key);
  const status = useMemo(
    () =>
      statusOf({
        ...swarm,
        health,
        isOutdated: error !== undefined,
        sites: current(sites),
        stacks: current(stacks),
        offsite: current(offsite),
      }),
    [swarm, health, error, sites, stacks, offsite],
  );
  const isAwaited = (one: Answer<unknown>): boolean => one.value === undefined && one.error === "";
  const isReading = error === undefined && (!health || [sites, stacks, offsite].some(isAwaited));
  return { status, isReading, sites, stacks };
}
