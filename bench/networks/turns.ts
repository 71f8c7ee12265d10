/** Skep, and Docker's swarm mode. */
export const SYSTEMS = ["ours", "peer"] as const;
export type System = (typeof SYSTEMS)[number];

/** Whether this is the guest of `test/qemu/run.sh`, where measuring for a second takes half a minute. */
export const IS_EMULATED = process.env["SKEP_EMULATED"] === "1";

/** The order is reversed in every second round, so that no position has an advantage. */
export function inTurn<T>(all: readonly T[], round: number): readonly T[] {
  return round % 2 === 0 ? all : all.toReversed();
}

/** The values of the rounds, for the log. */
export function list(values: readonly number[]): string {
  return values.map((value) => value.toPrecision(4)).join(", ") || "-";
}
