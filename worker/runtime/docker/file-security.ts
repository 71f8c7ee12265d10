/** What secrets and configs need on an engine with `userns-remap` or `selinux-enabled`, as in moby's `setupSecretDir`. */
import type Docker from "dockerode";
import type { ContainerInspectInfo } from "dockerode";
import { failedPrecondition, messageOf } from "../../../lib/errors.ts";
import { groupBy } from "../../../lib/group-by.ts";
import type { Logger } from "../../../lib/log.ts";
import type { FileTarget } from "../../../proto/generated.ts";
import { runTool } from "../../data/tool.ts";
import type { Identity } from "../identity.ts";
import type { PlacedFile, TaskFile } from "../task-files.ts";
import { engineCall } from "./engine-client.ts";

/** The fields that are used from the engine's `info` response. */
interface SecurityInfo {
  readonly SecurityOptions?: readonly string[] | null;
  readonly DockerRootDir?: string;
}

export interface FileSecurity {
  /** The host's IDs for root in a container; null if they are not remapped, or this process cannot chown files. */
  readonly root: Identity | null;
  readonly hasSelinux: boolean;
}

/** Asks the engine, unless there are no `files`. Throws `failed-precondition` if it hides its remapping. */
export async function fileSecurity(
  docker: Pick<Docker, "info">,
  files: readonly (TaskFile | FileTarget)[],
  signal: AbortSignal,
): Promise<FileSecurity> {
  if (files.length === 0) return { root: null, hasSelinux: false };
  const info = await engineCall<SecurityInfo>(() => docker.info(), signal);
  const has = (name: string): boolean =>
    (info.SecurityOptions ?? []).some((option) => option.split(",").includes(`name=${name}`));
  const isRemapped = has("userns") && process.getuid?.() === 0;
  return { root: isRemapped ? remappedRoot(info) : null, hasSelinux: has("selinux") };
}

/** The API has the IDs only in the name of the engine's directory, as in /var/lib/docker/165536.165536. */
function remappedRoot({ DockerRootDir: dir = "" }: SecurityInfo): Identity {
  const [, uid, gid] = /\/(\d+)\.(\d+)$/.exec(dir) ?? [];
  if (uid !== undefined) return { uid: Number(uid), gid: Number(gid) };
  throw failedPrecondition(
    `secrets and configs cannot get their owners: the Docker Engine remaps users, but its directory ${dir} ` +
      "does not name their IDs. Remove userns-remap from /etc/docker/daemon.json",
  );
}

/** Gives files and whole directories the SELinux label of their container. As in Docker, a failure is only logged: the policy may not be enforced. */
export async function relabel(
  files: readonly Pick<PlacedFile, "path" | "isWritable">[],
  { MountLabel: label, Id: containerId }: Pick<ContainerInspectInfo, "MountLabel" | "Id">,
  log: Logger,
  signal: AbortSignal,
): Promise<void> {
  if (!label) return;
  try {
    // Several containers share a writable file, so its label has no categories.
    const labelOf = ({ isWritable }: (typeof files)[number]): string =>
      isWritable ? label.replace(/:c\d[^:]*$/, "") : label;
    for (const [one, own] of groupBy(files, labelOf))
      await runTool(["chcon", "-R", "--", one, ...own.map(({ path }) => path)], signal);
  } catch (error) {
    signal.throwIfAborted();
    const fields = { containerId, reason: messageOf(error) };
    log.warn(fields, "secrets and configs could not get their selinux label");
  }
}
