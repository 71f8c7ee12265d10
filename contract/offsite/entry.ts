import type { Snapshot } from "./repository.ts";

export type About = Readonly<Record<string, unknown>>;

/** A snapshot, with what the rest of the repository says about it. */
export interface Entry extends Snapshot {
  /**
   * The name by which markers (small snapshots that list complete ones) refer to it. It changes with the writing swarm,
   * the description and the content.
   */
  readonly name: string;
  /** An `incomplete` snapshot may be cut off, and is never read. A marker that names nothing any more is incomplete too, except a writer's latest. */
  readonly kind: "whole" | "marker" | "incomplete";
  /** What `labelOf` was given. It is empty for an incomplete snapshot. */
  readonly about: About;
  /**
   * The serial number of its marker, which is above all that the repository had before. Clocks may be wrong, so this
   * gives the order.
   */
  readonly serial: number;
  /** Whether `serial` places it among all other snapshots. If not, only its name tells it from later ones. */
  readonly isOrdered: boolean;
}
