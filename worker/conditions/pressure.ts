/** Thresholds for disk and memory pressure. Pure. */
import { formatBytes } from "../../lib/units.ts";
import type { ConditionReason } from "../../contract/node-conditions.ts";
import { keyOf, type Observation } from "./damper.ts";

const MIB = 2 ** 20;

/** A condition ends when this multiple of its limit is free. */
const RECOVERY_FACTOR = 1.2;

/** The capacity of a resource. A total of 0 means unlimited. */
export interface Supply {
  readonly free: number;
  readonly total: number;
}

export interface DiskState {
  readonly mountPoint: string;
  readonly bytes: Supply;
  readonly inodes: Supply;
}

/** A threshold: less than this share, and less than this amount. */
interface Limit {
  readonly reason: ConditionReason;
  readonly share: number;
  readonly amount: number;
}

/** The more severe limit comes first. */
const BYTES: readonly Limit[] = [
  { reason: "disk-full", share: 0.02, amount: 32 * MIB },
  { reason: "disk-pressure", share: 0.1, amount: 5 * 1024 * MIB },
];
const INODES: readonly Limit[] = [
  { reason: "inodes-exhausted", share: 0.02, amount: 100 },
  { reason: "inode-pressure", share: 0.05, amount: 100_000 },
];
const MEMORY: readonly Limit[] = [{ reason: "memory-pressure", share: 0.05, amount: 256 * MIB }];

function scarcity(
  limits: readonly Limit[],
  { free, total, subject }: Supply & { readonly subject: string },
  format: (amount: number) => string,
  before: readonly Observation[],
): readonly Observation[] {
  const keys = new Set(before.map(keyOf));
  const found = limits.find(({ reason, share, amount }) => {
    const factor = keys.has(keyOf({ reason, subject })) ? RECOVERY_FACTOR : 1;
    return free < Math.min(total * share, amount) * factor;
  });
  const detail = `${format(free)} of ${format(total)} free`;
  return found ? [{ reason: found.reason, subject, detail }] : [];
}

/** The disk's shortages. `before` is the result of the previous check. */
export function diskPressure(
  { mountPoint: subject, bytes, inodes }: DiskState,
  before: readonly Observation[],
): readonly Observation[] {
  return [
    ...scarcity(BYTES, { ...bytes, subject }, formatBytes, before),
    ...scarcity(INODES, { ...inodes, subject }, String, before),
  ];
}

export function memoryPressure(
  memory: Supply,
  before: readonly Observation[],
): readonly Observation[] {
  return scarcity(MEMORY, { ...memory, subject: "" }, formatBytes, before);
}
