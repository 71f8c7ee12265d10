/** Reads the Compose files that are stored with a stack, for showing and for editing them. */
import { NO_REVISION, type KeptStack } from "../../../contract/api/stack-types.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { placeholdersIn } from "../../../compose/placeholder.ts";
import { parseStoredCompose, type StoredCompose } from "../../../compose/stored-compose.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { revisionOf } from "./deployed.ts";

function parse(stack: string, files: string): StoredCompose {
  const stored = parseStoredCompose(files);
  if (stored) return stored;
  throw failedPrecondition(
    `the kept files of stack ${stack} are damaged, or were written by a newer version: deploy the stack again, or upgrade`,
  );
}

export function editConflict(stack: string): SwarmError {
  return new SwarmError(
    "exists",
    `stack ${stack} has been deployed or removed since this edit began, so nothing was changed: ` +
      "read its files again, and apply your change to them",
  );
}

/**
 * The stored files and inputs at `revision`; undefined for {@link NO_REVISION}.
 * @throws SwarmError `exists` unless that is the stack's current revision
 */
export function storedComposeAt(
  snapshot: StackSnapshot,
  revision: string,
): StoredCompose | undefined {
  if (revisionOf(snapshot) !== revision) throw editConflict(snapshot.Name);
  return revision === NO_REVISION ? undefined : parse(snapshot.Name, snapshot.Record?.Files ?? "");
}

/**
 * The files of the last deployment, and the names of their inputs.
 * @throws SwarmError `not-found` if there are none
 */
export function storedStackIn(snapshot: StackSnapshot): KeptStack {
  const { Name: stack } = snapshot;
  const files = snapshot.Record?.Files;
  if (!files)
    throw new SwarmError(
      "not-found",
      `no Compose file is kept for stack ${stack}: only Skep's own deployments keep one, and "swarm stack ls" lists the stacks`,
    );
  const { Files, Inputs: inputs } = parse(stack, files);
  const Revision = revisionOf(snapshot);
  if (!inputs) return { Files, Revision };
  const { Directory, Profiles, AllowPrivileged, Variables, Texts } = inputs;
  const Inputs = {
    Directory: placeholdersIn(Directory).length > 0 ? "" : Directory,
    Profiles,
    AllowPrivileged,
    Variables: [...new Set(Object.values(Variables).flatMap((one) => Object.keys(one)))].toSorted(),
    Paths: Object.keys(Texts).toSorted(),
  };
  return { Files, Revision, Inputs };
}
