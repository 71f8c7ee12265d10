/** The managers' forecast for a node, in the words that all commands and the dashboard use. */
import type { NodeLoss, ReplicaFate } from "../../contract/api/skep-types.ts";
import { counted } from "../../lib/counted.ts";

type ServiceFate = NodeLoss["Services"][number];

/** More lines than this are counted. */
const LINES_MAX = 20;

function replicaLine(service: string, { Slot, Data, Stops, Waits, MayWait }: ReplicaFate): string {
  const replica = `${service}.${Slot}`;
  if (MayWait) return `${replica} will be down if it writes to its image's volume while it stops`;
  // A replica without data of its own can be bound to its node too, for example by the services that it runs beside.
  const data = Data.length > 0 ? `its data in ${Data.join(", ")}` : "its node";
  if (!Waits)
    return `${replica} ${Stops ? "starts" : "would start"} on another node without ${data}`;
  return Stops
    ? `${replica} will be down: it waits for ${data}`
    : `${replica} cannot start again without ${data}`;
}

function serviceLines({ Name, Lost, Explanation, Replicas, Volumes }: ServiceFate): string[] {
  // Managers of release 0.6.0 name only the data.
  if (!Replicas && Volumes)
    return [`${Name} will be down, or start without its data in ${Volumes.join(", ")}`];
  const lines = (Replicas ?? []).map((replica) => replicaLine(Name, replica));
  const unplaced = Lost - (Replicas ?? []).filter(({ Stops, Waits }) => Stops && Waits).length;
  if (unplaced > 0)
    lines.push(`${counted(unplaced, "task")} of ${Name} will be down: ${Explanation}`);
  return lines;
}

/** What will be down, or start without its data; empty if all tasks simply move. */
export function outageLines({ Services }: NodeLoss): readonly string[] {
  const lines = Services.flatMap(serviceLines);
  const more = lines.length - LINES_MAX;
  return more > 0 ? [...lines.slice(0, LINES_MAX), `and ${more} more`] : lines;
}

/**
 * The lines for evicting a node: a warning for each service that may still write to shared storage there, and whose
 * replacement starts only after an eviction, followed by {@link outageLines}. The warnings are never truncated.
 */
export function evictionLines(loss: NodeLoss): readonly string[] {
  const writers = loss.Services.filter(({ NeedsEviction }) => NeedsEviction).map(
    ({ Name }) =>
      `the replica of ${Name} there may still write to shared storage: unless that machine is off, it can run twice and damage its data`,
  );
  return [...writers, ...outageLines(loss)];
}

/** Whether a running task stays down, or a replica loses its data. A replica that could only not start again does not count. */
export function isDisruptive({ Services }: NodeLoss): boolean {
  return Services.some(
    ({ Lost, Replicas, Volumes }) =>
      Lost > 0 ||
      (Replicas?.some(({ Stops, MayWait }) => Stops && !MayWait) ?? Volumes !== undefined),
  );
}

/** The replicas that `swarm service move` can take off the node with their data. */
export function movableReplicas({
  Services,
}: NodeLoss): readonly { readonly service: string; readonly slot: number }[] {
  return Services.flatMap(({ Name: service, Replicas = [] }) =>
    Replicas.filter(({ IsMovable }) => IsMovable).map(({ Slot: slot }) => ({ service, slot })),
  );
}

/** The host directories among the replicas' data. Skep does not copy those to another node. */
export function directoriesIn({ Services }: NodeLoss): readonly string[] {
  const all = Services.flatMap(({ Replicas = [] }) => Replicas).flatMap((one) => one.Directories);
  return [...new Set(all)];
}
