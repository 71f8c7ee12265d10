import { DIRECTORIES_LABEL, WRITABLE_SECRETS_LABEL } from "../../../contract/api/labels.ts";
import { cleanPath } from "../../../contract/bind-mount.ts";
import { invalid } from "../../../lib/errors.ts";
import { containersOf } from "../../../model/containers.ts";
import { MountType, type TaskSpec } from "../../../proto/generated.ts";

/** Refuses writable secrets and read-only directories that would have no effect. */
export function checkProjectFiles(task: TaskSpec): void {
  for (const { secrets, mounts, writableSecrets, readOnlyDirectories } of containersOf(task)) {
    const targets = new Set(secrets.map(({ file }) => file?.name));
    const unknown = writableSecrets.find((one) => !targets.has(one));
    if (unknown !== undefined)
      throw invalid(
        `${WRITABLE_SECRETS_LABEL} names ${unknown}, which is not the target of a secret: remove it from the label`,
        { details: { reason: "no-effect", field: WRITABLE_SECRETS_LABEL } },
      );
    const names = new Set(readOnlyDirectories.map(({ name }) => name));
    const roots = mounts
      .filter(({ type, target }) => type === MountType.TMPFS && names.has(cleanPath(target)))
      .map(({ target }) => `${cleanPath(target)}/`);
    const stray = [...names].find((name) => !roots.some((root) => `${name}/`.startsWith(root)));
    if (stray !== undefined)
      throw invalid(
        `${DIRECTORIES_LABEL} names ${stray}, which is neither the target of a tmpfs nor in a listed one: remove it from the label`,
        { details: { reason: "no-effect", field: DIRECTORIES_LABEL } },
      );
  }
}
