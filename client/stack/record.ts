/** What the swarm knows of a stack beyond its objects. */
import { type StackRecord } from "../../contract/api/stack-record-types.ts";
import { stackConfigOf, unconvertedStack } from "../../contract/stack-configs.ts";
import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import { ifFound, send, type Api } from "../api.ts";
import { readStackObjects, type StackObjects } from "./stack-objects.ts";

export function keepsNoRecords(): SwarmError {
  return failedPrecondition(
    "this server keeps no records of stacks: only Skep's managers do. For Docker's swarm mode, use \"docker stack\", or move to Skep: swarm migrate plan",
  );
}

/**
 * Reads a stack's objects, and its record if it has one.
 * @throws SwarmError `failed-precondition` if the server has no records, or the leader has not converted this stack yet
 */
export async function readDeployed(
  api: Api,
  name: string,
): Promise<{ readonly present: StackObjects; readonly record: StackRecord | undefined }> {
  const found = await ifFound(send(api, "GET /skep/v1/stacks/:name", { name }));
  if (!found) throw keepsNoRecords();
  const present = await readStackObjects(api, name);
  const old = present.configs.find(({ Spec }) => stackConfigOf(Spec.Name, Spec.Labels));
  if (old) throw unconvertedStack(name, old.Spec.Name);
  return { present, record: found.Record };
}
