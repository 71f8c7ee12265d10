/**
 * Filters outdated volumes and notices out of a stack's record. A notice tells `swarm doctor` of data, backups, a site
 * or a service that a deployment has left behind or ended. The planner reads the filtered record, so the next
 * deployment drops them from the store.
 */
import { cleanPath } from "../../../contract/bind-mount.ts";
import { isImageVolume, ownerInName } from "../../../contract/image-volume.ts";
import { imageOwnerOf } from "../../../model/data/image-volumes.ts";
import { nameOf } from "../../../model/owner.ts";
import { sitesOf } from "../../../model/sites.ts";
import { volumeSources } from "../../../model/data/volume-mounts.ts";
import { allOf } from "../../../model/workload.ts";
import type { Stack, StackNotice } from "../../../proto/generated.ts";
import { hasData } from "../../store/stack-data.ts";
import type { StoreView } from "../../store/tables.ts";
import { servicesOf } from "./record.ts";
import { ruleOf } from "../../store/backup-coverage.ts";
import { fileVolumeNamesOf } from "../../../model/data/file-volumes.ts";

/** How long `swarm doctor` repeats a notice if the swarm cannot tell whether it has been resolved. */
const NOTICE_MS = 7 * 24 * 3_600_000;

export function withoutOutdated(view: StoreView, stack: Stack, nowMs: number): Stack {
  const { spec } = stack;
  if (!spec) return stack;
  const services = servicesOf(view, stack.id);
  const mounted = new Set(
    services.flatMap((one) =>
      allOf(one.spec?.task, "mounts")
        .map(({ source }) => cleanPath(source))
        .concat(fileVolumeNamesOf(one)),
    ),
  );
  const byName = new Map(services.map((service) => [nameOf(service), service]));
  const saving = services.filter((one) => ruleOf(view, one));
  const saved = new Set(saving.flatMap((one) => volumeSources(one.spec?.task ?? null)));
  /**
   * Whether the service has a backup schedule. For a removed service: whether scheduled services now mount all its
   * volumes, or its renamed successor has a schedule.
   */
  const isSaved = (name: string): boolean => {
    if (byName.has(name)) return Boolean(ruleOf(view, byName.get(name)));
    const last = stack.removed.find((one) => nameOf({ spec: one }) === name);
    const own = last ? volumeSources(last.task) : [];
    if (last) return own.length > 0 && own.every((one) => saved.has(one));
    return spec.services.some(
      (renamed) => renamed.formerNames.includes(name) && ruleOf(view, byName.get(renamed.name)),
    );
  };
  const holds = ({ kind, subject, service, timeMs }: StackNotice): boolean => {
    const isRecent = nowMs - timeMs < NOTICE_MS;
    if (kind === "service") return byName.has(service);
    if (kind === "backups") return isRecent && !isSaved(service);
    // Once a service owns the image's volumes again, the doctor's volume check reports any that it lacks, so this notice ends.
    if (kind === "data" && isImageVolume(subject))
      return hasData(view, subject) && !services.map(imageOwnerOf).includes(ownerInName(subject));
    if (kind === "data")
      return !mounted.has(subject) && (subject.startsWith("/") ? isRecent : hasData(view, subject));
    const served = [...view.service.by("site", subject.replace(/\/.*/, ""))].flatMap((one) =>
      sitesOf(one.spec),
    );
    return isRecent && !served.some(({ name, path }) => name + path === subject);
  };
  const volumes = spec.volumes.filter(({ volume }) => mounted.has(volume) || hasData(view, volume));
  const notices = services.length > 0 ? spec.notices.filter(holds) : [];
  return { ...stack, spec: { ...spec, volumes, notices } };
}
