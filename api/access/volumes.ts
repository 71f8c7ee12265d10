/** Access checks that use the store's records of the nodes' volumes. The leader checks mounts and operations itself. */
import { STACK_LABEL, TEAM_LABEL } from "../../contract/api/labels.ts";
import type { Volume } from "../../contract/api/volume-types.ts";
import { parseBackupId } from "../../contract/backup-id.ts";
import { onCode } from "../../lib/errors.ts";
import { make } from "../../proto/codec.ts";
import type { Task } from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { volumeJson } from "../translate/volume.ts";
import { isShared, ownerOf } from "../../model/owner.ts";
import { guardOf, resolvesTo } from "../../model/data/volume-access.ts";
import { allOf } from "../../model/workload.ts";
import { isLocalMount } from "../../model/data/task-storage.ts";

/**
 * Describes the task's volumes that bind a directory or device on some node, which counts as a host privilege. Mounts
 * with a guard (the restrictions on a mount that no admin has added) are skipped: they never get such a volume.
 */
export async function boundVolumes(request: ApiRequest, task: Task): Promise<readonly string[]> {
  const mounts = allOf(task.spec, "mounts").filter(
    (mount) => isLocalMount(mount) && !guardOf(task, mount),
  );
  if (mounts.length === 0) return [];
  const { consistency, call } = request;
  const { copies } = await request.control().listVolumeCopies({ consistency, team: "" }, call);
  return mounts
    .filter(({ source }) => copies.some((copy) => resolvesTo(source, task, copy)))
    .map(({ source }) => `the volume ${source}, which binds a directory or device`);
}

/** Makes the request end when the team loses one of its services that have one of `names`, if any are given, and all `labels`. */
async function watchOwners(
  request: ApiRequest,
  names: readonly string[],
  labels: readonly string[] = [],
): Promise<void> {
  const { person, authorized, consistency, call } = request;
  if (!person.team) return;
  const filter = make("ListFilter", { names, labels: [person.label, ...labels] });
  const { services } = await request
    .control()
    .listServices({ filter, page: null, consistency }, call);
  for (const { id } of services) authorized?.add(id, person.label);
}

/** Makes a member's request end when their team loses a service that uses the volume `name`. */
export async function watchVolumeOwner(request: ApiRequest, name: string): Promise<void> {
  const { person, consistency, call } = request;
  if (!person.team) return;
  const wanted = { consistency, team: person.team };
  const { copies } = await request.control().listVolumeCopies(wanted, call);
  const names = copies.flatMap((copy) =>
    copy.name === name ? copy.claims.map(({ service }) => service) : [],
  );
  if (names.length > 0) await watchOwners(request, names);
}

/** Like {@link watchVolumeOwner} for the volume of a backup. A backup outlives its volume, so its service is watched too. */
export async function watchBackupOwner(request: ApiRequest, id: string): Promise<void> {
  const backup = parseBackupId(id);
  if (!backup) return;
  await watchVolumeOwner(request, backup.volume);
  await watchOwners(request, [backup.service]);
}

/** Makes a member's request end when their team loses a service of the stack `name`. */
export function watchStackOwner(request: ApiRequest, name: string): Promise<void> {
  return watchOwners(request, [], [`${STACK_LABEL}=${name}`]);
}

/** Makes a member's request end when their team loses the service `ref`. The leader refuses an unknown or foreign one. */
export async function watchServiceOwner(request: ApiRequest, ref: string): Promise<void> {
  const { person, authorized, consistency, call } = request;
  if (!person.team || ref === "") return;
  const { service } = await request
    .control()
    .getService({ ref, consistency, insertDefaults: false }, call)
    .catch(onCode({ service: null }, "not-found"));
  if (service && ownerOf(service.spec) === person.team) authorized?.add(service.id, person.label);
}

/** The volumes that a member sees with Docker's API: the team's on all nodes, and its cluster volumes. Undefined for others. */
export async function teamVolumes(request: ApiRequest): Promise<readonly Volume[] | undefined> {
  const { team, mustChooseTeam } = request.person;
  if (!team) return mustChooseTeam ? [] : undefined;
  const control = request.control();
  const { consistency, call } = request;
  const { copies } = await control.listVolumeCopies({ consistency, team }, call);
  const { volumes } = await control.listVolumes({ filter: null, page: null, consistency }, call);
  const local = { Driver: "local", Scope: "local", Mountpoint: "", Labels: { [TEAM_LABEL]: team } };
  return [
    ...[...new Set(copies.map(({ name }) => name))].map((Name) => ({ ...local, Name })),
    ...volumes.filter(({ spec }) => ownerOf(spec) === team || isShared(spec)).map(volumeJson),
  ];
}
