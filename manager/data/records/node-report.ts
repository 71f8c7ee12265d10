/** Brings the records of a node in line with the volumes that it has listed. */
import { STACK_LABEL } from "../../../lib/docker-api/labels.ts";
import { isAnonymousName, isIncomingName, isReplacedName } from "../../../lib/local-volume.ts";
import {
  activeClaims,
  copyId,
  isOutdated,
  liveClaims,
  withClaims,
} from "../../../model/volume-copies.ts";
import { nodeScopeOf } from "../../../model/volume-mounts.ts";
import {
  VolumeCopyState as State,
  type NodeVolume,
  type VolumeCopy,
  type VolumeName,
} from "../../../proto/generated.ts";
import { versionOf } from "../../store/table.ts";
import { volumeLookupOf } from "../../store/volume-lookup.ts";
import type { CopyDraft } from "./copy-draft.ts";
import type { Moment } from "./task-use.ts";

/** Most records that one transaction changes. */
export const RECORD_CHANGES_MAX = 250;

/** The volumes of some runtimes of a node. */
export interface NodeReport {
  readonly nodeId: string;
  readonly runtimes: readonly string[];
  /** The only name that the node was asked for; empty = all. */
  readonly name: string;
  readonly volumes: readonly NodeVolume[];
  /** The version of the store before the node was asked. Records that have changed since may be newer than the report. */
  readonly version: number;
  /** Whether an operation is working on the copy with that id, so that it may be missing for a moment. */
  readonly isBusy: (id: string) => boolean;
}

function stateByName({ name }: VolumeName): State {
  if (isIncomingName(name)) return State.INCOMING;
  return isReplacedName(name) ? State.SUPERSEDED : State.CURRENT;
}

function found(copy: VolumeCopy, { isEmpty, isRemote, labels }: NodeVolume): VolumeCopy {
  const state = copy.meta ? copy.state : stateByName(copy);
  const owner = copy.owner || (labels[STACK_LABEL] ?? "");
  const next = { ...copy, state, owner, isPresent: true, isEmpty, isRemote };
  // Nothing was left behind in a copy that a task has never filled.
  const hasNothing = isRemote || (isEmpty && copy.lastUsedAtMs === 0);
  return hasNothing ? withClaims(next, activeClaims(next)) : next;
}

/** The record of a volume that its node does not have; undefined if there is nothing to remember. */
function missing(copy: VolumeCopy, draft: CopyDraft, nowMs: number): VolumeCopy | undefined {
  const claims = liveClaims(copy, volumeLookupOf(draft.view));
  if (claims.length === 0 || isOutdated(copy) || copy.isRemote) return undefined;
  const hadData = copy.lastUsedAtMs > 0 || (copy.isPresent && !copy.isEmpty);
  if (hadData || copy.lostAtMs > 0)
    return { ...copy, isPresent: false, lostAtMs: copy.lostAtMs || nowMs };
  // A task is about to create it.
  return claims.some(({ hasLeft }) => !hasLeft) ? { ...copy, isPresent: false } : undefined;
}

/** Adds the differences to the draft, until that is full. Returns whether it has all of them. */
export function noteReport(report: NodeReport, draft: CopyDraft, moment: Moment): boolean {
  const { nodeId, runtimes, name, version, isBusy } = report;
  const node = draft.view.node.get(nodeId);
  if (!node) return true;
  const { hostname } = nodeScopeOf(node);
  const listed = new Set<string>();
  for (const one of report.volumes) {
    if (!one.volume || isAnonymousName(one.volume.name)) continue;
    listed.add(copyId(nodeId, one.volume));
    const copy = draft.getOrMake({ nodeId, volume: one.volume }, moment.newId);
    if (versionOf(copy) <= version) draft.put({ ...found(copy, one), hostname });
    if (draft.size >= RECORD_CHANGES_MAX) return false;
  }
  const { volumeCopy: table } = draft.view;
  const asked = runtimes.flatMap((runtime) => table.get(copyId(nodeId, { runtime, name })) ?? []);
  for (const copy of name === "" ? table.by("node", nodeId) : asked) {
    if (listed.has(copy.id) || !runtimes.includes(copy.runtime)) continue;
    if (versionOf(copy) > version || isBusy(copy.id)) continue;
    const rest = missing(copy, draft, moment.nowMs);
    if (rest) draft.put(rest);
    else draft.remove(copy);
    if (draft.size >= RECORD_CHANGES_MAX) return false;
  }
  return true;
}
