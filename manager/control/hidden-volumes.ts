/**
 * Detects updates that add a mount at the path of a volume that the image declares. The mount hides that volume, so the
 * replica would start without its files.
 */
import { cleanPath } from "../../contract/bind-mount.ts";
import { imageVolumeAt } from "../../contract/image-volume-at.ts";
import { replicaInName } from "../../contract/image-volume.ts";
import { OPT_OUT } from "../../contract/lost-data.ts";
import { namesText } from "../../lib/counted.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { hasFiles } from "../../model/data/copy-state.ts";
import {
  filledImageVolumesOf,
  imageOwnerOf,
  imageVolumesOf,
  isAtDisposablePath,
} from "../../model/data/image-volumes.ts";
import { hasWaitPolicy } from "../../model/data/volume-policy.ts";
import { nameOf } from "../../model/owner.ts";
import { workloadOf } from "../../model/workload.ts";
import { MountType, VolumePolicy, type Mount, type Service } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import type { Draft } from "./service-writes.ts";

type Change = Pick<Draft, "service"> & { readonly stored?: Service | null | undefined };

interface Hidden {
  readonly name: string;
  readonly mount: Mount;
  /** False if the volume is still empty. Its running task may yet write to it when it stops. */
  readonly isFilled: boolean;
}

/**
 * The mount that hides the image volume `name`. A volume mount without a source and a driver hides nothing: it refers
 * to the image volume itself.
 */
function mountOver({ spec }: Service, name: string): Mount | undefined {
  const isOther = ({ type, source, volume }: Mount): boolean =>
    type !== MountType.VOLUME || (source === "" ? Boolean(volume?.driver) : source !== name);
  const main = workloadOf(spec?.task)?.mounts ?? [];
  const containers = [
    { container: "", mounts: main },
    ...(spec?.task?.sidecars ?? []).map((one) => ({
      container: one.name,
      mounts: one.container?.mounts ?? [],
    })),
  ];
  return containers
    .flatMap(({ container, mounts }) =>
      mounts.filter(
        ({ target }) => name === imageVolumeAt(replicaInName(name), container, cleanPath(target)),
      ),
    )
    .find(isOther);
}

/** The image volumes that the stored service mounts, and the written one does not. */
function hiddenBy(view: StoreView, { service, stored }: Change): readonly Hidden[] {
  if (!stored) return [];
  const tasks = [...view.task.by("running", stored.id)];
  const recorded = [...volumeLookupOf(view).filledImageCopies(imageOwnerOf(stored))]
    .filter((copy) => hasFiles(copy) && !isAtDisposablePath(copy, service))
    .map(({ name }) => name);
  // Include what the tasks report, which may be newer than the volume records.
  const filled = new Set([...recorded, ...tasks.flatMap(filledImageVolumesOf)]);
  return [...new Set([...filled, ...tasks.flatMap(imageVolumesOf)])].flatMap((name) => {
    const mount = mountOver(service, name);
    return mount && !mountOver(stored, name) ? { name, mount, isFilled: filled.has(name) } : [];
  });
}

/**
 * Refuses an update whose mounts hide files in image volumes, unless it declares them disposable, by the opt-out label
 * or with a `tmpfs`. A rollback is never refused, because it is the way to undo a mistake.
 */
export function checkHiddenVolumes(view: StoreView, draft: Draft): void {
  const [cluster] = view.cluster.all();
  if (draft.isRollback || !hasWaitPolicy(draft.service.spec, cluster)) return;
  const hidden = hiddenBy(view, draft).filter(
    ({ mount, isFilled }) => isFilled && mount.type !== MountType.TMPFS,
  );
  const [first] = hidden;
  if (!first) return;
  const { name, mount } = first;
  const service = nameOf(draft.service);
  const isNamed = mount.type === MountType.VOLUME && /^[^{]+$/.test(mount.source);
  const restore = isNamed
    ? `swarm backup volume restore ${shellWord(mount.source)} data.tar`
    : "unpack it into the new storage";
  const label =
    cluster?.spec?.volumePolicy === VolumePolicy.WAIT
      ? ""
      : `repeat the update with the label ${OPT_OUT}, which keeps the old volume, and then remove that label. Or `;
  throw failedPrecondition(
    `service ${service} was not updated: the mount at ${mount.target} would hide its files in ${namesText(hidden.map((one) => one.name))}. ` +
      `To carry them over, scale it to 0, run swarm backup volume save ${name} data.tar, and then ${restore}. ` +
      `After that, or to start without them, ${label}delete the old volume while the service is scaled to 0: swarm volume rm --force ${name}`,
    { details: { reason: "data-elsewhere", name } },
  );
}

/**
 * Warns of the image volumes that a permitted write hides: one that {@link checkHiddenVolumes} has accepted, or one of
 * a stack's deployment.
 */
export function hiddenVolumeNotices(view: StoreView, draft: Change): readonly string[] {
  const hidden = hiddenBy(view, draft);
  if (hidden.length === 0) return [];
  const service = nameOf(draft.service);
  const files = hidden.some(({ isFilled }) => isFilled)
    ? "its files"
    : "any files that it saves when it stops";
  return [
    `service ${service} goes on without ${files} in ${namesText(hidden.map(({ name }) => name))}, which a mount now hides. ` +
      `To get them back: swarm service rollback ${shellWord(service)}`,
  ];
}
