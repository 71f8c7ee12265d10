/**
 * Advice on how replicas can continue when their data is on a lost node. No advice starts a replica empty without
 * saying so.
 */
import { shellWord } from "../lib/words.ts";

export interface LostData {
  /** The node's name, or its ID where that is ambiguous or unknown. */
  readonly node: string;
  readonly volumes: readonly string[];
  /** The sources of bind mounts. Skep has no backups of those. */
  readonly directories: readonly string[];
}

const choose = (name: string, node: string = "NODE"): string =>
  `swarm volume choose ${shellWord(name)} --node ${node}`;

/** How the data returns from a machine that is no longer in the swarm. Only volumes let Skep recognise that machine. */
export function joinAgainAdvice({ volumes, directories: [directory] }: LostData): string {
  const then = directory && volumes.length === 0 ? `, and then run ${choose(directory)}` : "";
  return `let its machine join again (swarm join-token worker)${then}`;
}

/** What to do if `node` has the host name of the lost one. Only the user knows whether it is the same machine. */
export function sameNameAdvice(directory: string, node: string): string {
  return `if its machine has joined again as node ${node}: ${choose(directory, shellWord(node))}`;
}

/** What to do if the node is gone for good. */
export function recoveryAdvice({ node, volumes, directories }: LostData): string {
  const [volume] = volumes;
  const [directory] = directories;
  const steps = [
    volume && `restore its volumes from their backups: swarm backup recover ${shellWord(node)}`,
    directory &&
      `restore ${shellWord(directory)} on another node from your own backup: ${choose(directory)}`,
  ];
  return steps.filter(Boolean).join(". Then ");
}

/** How to give the data up instead. */
export function emptyStartAdvice({ volumes, directories }: LostData): string {
  // Skip names with a template, which the command could not take.
  const [name = "VOLUME"] = [
    ...volumes.filter((one) => !one.includes("{{")),
    ...(volumes.length > 0 ? [] : directories),
  ];
  return `To start without that data: ${choose(name)} --empty`;
}

/** The label with which a service's replicas start without their data, instead of waiting for it. */
export const OPT_OUT = "skep.volume=start-empty";

const WAIT_TEXTS = {
  node: "keeps its data on one node, and waits while that node is down or drained",
  "image-volume":
    "keeps the files in its image's volume on one node, and waits while that node is down or drained",
  "shared-storage":
    'writes to shared storage, so after a crash of its node it waits for "swarm node evict"',
} as const;

/** Tells the user that the replicas of these services will wait; empty without services. */
export function waitNotice(
  kind: keyof typeof WAIT_TEXTS,
  services: readonly string[],
  mayOptOut: boolean,
): string {
  if (services.length === 0) return "";
  const optOut = mayOptOut ? `. If the data is disposable, add the label ${OPT_OUT}` : "";
  return `Each replica of ${services.join(", ")} ${WAIT_TEXTS[kind]}${optOut}`;
}

/** Tells the user that the replicas of a service in Compose mode use one `storage`, such as `the volume data`. */
export function togetherNotice(service: string, storage: string): string {
  return `The replicas of ${service} share ${storage}. Unless a file server has it, they all run on one node, and are down if that is lost. To spread them, with separate data on each node, set deploy.placement.max_replicas_per_node`;
}

/** What to do if the volumes of a node that is down have turned up on another. That may be a clone, which only the user knows. */
export function rejoinedAdvice(nodeId: string, isManager: boolean): string {
  const demote = isManager ? `swarm node demote ${nodeId} && ` : "";
  return `its machine has joined again with its volumes. Unless that is a clone, remove the old node: ${demote}swarm node rm --force ${nodeId}`;
}
