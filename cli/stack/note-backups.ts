import { send, type Api } from "../../client/api.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import {
  hasSwarmSchedule,
  storageText,
  SWARM_SCHEDULE_COMMAND,
  unsavedVolumes,
} from "../../client/views/backups.ts";
import { onCode } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";

async function advice(api: Api, stack: string): Promise<string> {
  const services = await send(api, "GET /services", { query: { filters: stackFilters(stack) } });
  const lacking = unsavedVolumes(services);
  if (lacking.length === 0) return "";
  const { Swarm } = await send(api, "GET /info");
  if (hasSwarmSchedule(Swarm.Cluster?.Spec.Labels)) return "";
  return `nothing backs up ${storageText(lacking)}. An admin can have all volumes saved every night: ${SWARM_SCHEDULE_COMMAND}`;
}

/** Suggests the swarm's schedule. Only advice, so it never fails a deployment that has succeeded. */
export async function noteBackups(api: Api, stack: string, { err }: Context): Promise<void> {
  const text = await advice(api, stack).catch(onCode(""));
  if (text !== "") err.write(`Note: ${printable(text)}\n`);
}
