/** Existing volumes whose driver or options differ from the service's spec. */
import { OUTDATED_VOLUMES_LABEL } from "../api/labels.ts";
import type { Service } from "../api/service-types.ts";
import type { Task } from "../api/types.ts";
import { shellWord } from "../../lib/words.ts";
import { isWanted, serviceName } from "./swarm.ts";

/** An outdated volume on one node. */
export interface OutdatedVolume {
  readonly service: string;
  readonly volume: string;
  /** A host name. */
  readonly node: string;
}

/** Those that the service's `tasks` report. `nodeNames` has the host names by id. */
export function outdatedVolumes(
  service: Service,
  tasks: readonly Task[],
  nodeNames: ReadonlyMap<string, string>,
): readonly OutdatedVolume[] {
  const found = new Map<string, OutdatedVolume>();
  for (const { Labels, NodeID = "" } of tasks.filter(isWanted))
    for (const volume of Labels?.[OUTDATED_VOLUMES_LABEL]?.split(",") ?? []) {
      const node = nodeNames.get(NodeID) ?? NodeID;
      found.set(`${NodeID}/${volume}`, { service: serviceName(service), volume, node });
    }
  return [...found.values()];
}

/** What is wrong with the volume, and what to do about it. */
export function outdatedTexts({ service, volume, node }: OutdatedVolume): {
  readonly cause: string;
  readonly advice: string;
  readonly next: string;
} {
  return {
    cause: `volume ${volume} on node ${node} keeps its earlier driver options, not those of service ${service}`,
    advice: "to apply them, stop the services that use it, back up any data in it, and remove it",
    next: `swarm volume rm --node ${shellWord(node)} ${shellWord(volume)}`,
  };
}

/** The texts of `outdatedTexts` as one line of warning. */
export function outdatedWarning(volume: OutdatedVolume): string {
  const { cause, advice, next } = outdatedTexts(volume);
  return `Warning: ${cause}; ${advice}: ${next}`;
}
