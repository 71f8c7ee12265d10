/** Decides which volumes `down --volumes` and `rm --volumes` delete. */
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { RecordedVolume } from "../../contract/api/stack-record-types.ts";
import { ownerInName } from "../../contract/image-volume.ts";
import { unnamedSuffix } from "../../compose/mounts.ts";
import { imageOwnerOf, isNamedBy, nameOf, sourceOf, usesOf } from "../../contract/views/storage.ts";
import { writableIn } from "../../contract/views/changed-files.ts";
import { isDirectoryVolume } from "../../contract/directory-volume.ts";
import { mountsIn } from "../../contract/views/containers.ts";

export interface VolumeFacts {
  readonly stack: string;
  /** The services that go, as the files describe them, or as they were deployed if there are no files. */
  readonly described: readonly ServiceSpec[];
  /** Their deployed or last specs. */
  readonly deployed: readonly ServiceSpec[];
  /** The stack's other services, also those that are not deployed now. */
  readonly staying: readonly ServiceSpec[];
  readonly recorded: readonly RecordedVolume[];
  readonly volumes: readonly NodeVolume[];
  /** Leaves out the volumes that have a name in the files. @default false */
  readonly onlyUnnamed?: boolean;
}

export interface VolumePlan {
  /** Outdated copies come first, so that an interruption never leaves one of them as the only copy. */
  readonly deleted: readonly NodeVolume[];
  /** Why each of the others stays, by its name. */
  readonly kept: ReadonlyMap<string, string>;
}

/**
 * Whether the mount source `source`, which may be a template, can name the volume `name`. A template counts only if
 * more than the stack's prefix precedes its first action. Otherwise it would match the volumes of every service.
 */
const mayName = (stack: string, source: string, name: string): boolean =>
  source === name || (source.indexOf("{{") > `${stack}_`.length && isNamedBy(source, name));

/**
 * The volumes to delete. As in Compose, they are those that the files declare, those without a name, and those of
 * images. A bind-mounted directory of the project is kept, although Skep stores it in a volume.
 */
export function planVolumeRemoval(facts: VolumeFacts): VolumePlan {
  const { stack, described, deployed, staying, recorded, volumes } = facts;
  const mounts = described.flatMap((spec) =>
    mountsIn(spec).flatMap((mount) =>
      mount.Type === "volume" && mount.Source
        ? {
            source: sourceOf(mount, spec),
            isExternal: !mount.VolumeOptions?.Labels?.[STACK_LABEL],
            isUnnamed: mount.Source.endsWith(unnamedSuffix(mount.Target ?? "")),
          }
        : [],
    ),
  );
  const imageOwners = new Set(deployed.map(imageOwnerOf).filter(Boolean));
  const reasonToKeep = ({ Name, Owner, Labels }: NodeVolume, isExternal: boolean): string => {
    const entries = recorded.filter(({ Volume }) => Volume === Name);
    const isDirectory =
      entries.length > 0 ? entries.some(({ Path }) => Path) : isDirectoryVolume(stack, Name);
    if (isDirectory)
      return `it is a directory of the project, which Compose keeps too. To delete its data: swarm volume rm ${Name}`;
    if (isExternal) return "it is external";
    const owner =
      Owner || Labels[STACK_LABEL] || (Name.startsWith(`${stack}_`) ? stack : "another");
    if (owner !== stack)
      return `${owner === "another" ? "another stack or service" : owner} has used it first`;
    const user = staying.find((spec) =>
      usesOf(spec).some(({ source }) => mayName(stack, source, Name)),
    );
    return user ? `${nameOf(user)} uses it` : "";
  };
  const files = new Set(
    [...described, ...deployed].flatMap(writableIn).map(({ volume }) => volume),
  );
  const own: NodeVolume[] = [];
  const kept = new Map<string, string>();
  for (const copy of volumes) {
    if (files.has(copy.Name) && !facts.onlyUnnamed)
      kept.set(
        copy.Name,
        `it is a file of the project that a task has changed, which Compose keeps too. To delete the changes: swarm volume rm ${copy.Name}`,
      );
    const naming = mounts.filter(({ source }) => mayName(stack, source, copy.Name));
    if (naming.length === 0 && !imageOwners.has(ownerInName(copy.Name))) continue;
    // A volume without a name also counts as named if `--data keep` has made a name in the files stand for it.
    const hasName =
      naming.some(({ isUnnamed }) => !isUnnamed) ||
      recorded.some(({ Name, Volume }) => Name !== Volume && mayName(stack, Volume, copy.Name));
    if (facts.onlyUnnamed && hasName) continue;
    const reason = reasonToKeep(
      copy,
      naming.some(({ isExternal }) => isExternal),
    );
    if (reason === "") own.push(copy);
    else kept.set(copy.Name, reason);
  }
  const rank = ({ State = "current" }: NodeVolume): number => (State === "current" ? 1 : 0);
  const deleted = own.filter(({ Name }) => !kept.has(Name)).toSorted((a, b) => rank(a) - rank(b));
  return { deleted, kept };
}
