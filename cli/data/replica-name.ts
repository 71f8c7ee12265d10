import type { Replica } from "../../client/calls/inventory.ts";

/** Reads `SERVICE` or `SERVICE.SLOT`. */
export function replicaNamed(name: string): Replica {
  const [, service = name, slot = 0] = /^(.+)\.([1-9]\d*)$/.exec(name) ?? [];
  return { service, slot: Number(slot) };
}
