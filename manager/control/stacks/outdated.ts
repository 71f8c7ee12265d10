/** What in a stack's record no longer holds. Readers do not get it, so the next deployment drops it. */
import { cleanPath } from "../../../contract/bind-mount.ts";
import { nameOf } from "../../../model/owner.ts";
import { sitesOf } from "../../../model/sites.ts";
import { holdsData } from "../../../model/volume-copies.ts";
import { mayExpandTo, volumeSources } from "../../../model/volume-mounts.ts";
import { allOf } from "../../../model/workload.ts";
import type { Stack, StackNotice } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import { servicesOf } from "./record.ts";

/** How long the doctor repeats a notice whose end the swarm cannot see. */
const NOTICE_MS = 7 * 24 * 3_600_000;

/** Whether some node has data in a volume with this name, which may be a template. */
function hasData({ volumeCopy }: StoreView, source: string): boolean {
  const copies = source.includes("{{")
    ? [...volumeCopy.all()].filter(({ name }) => mayExpandTo(source, name))
    : [...volumeCopy.named(source)].filter(({ name }) => name === source);
  return copies.some(holdsData);
}

/** Whether a volume of a removed service is still there. */
export function leavesData(view: StoreView, { removed }: Stack): boolean {
  return removed.some(({ task }) => volumeSources(task).some((name) => hasData(view, name)));
}

export function withoutOutdated(view: StoreView, stack: Stack, nowMs: number): Stack {
  const { spec } = stack;
  if (!spec) return stack;
  const services = servicesOf(view, stack.id);
  const mounted = new Set(
    services.flatMap((one) =>
      allOf(one.spec?.task, "mounts").map(({ source }) => cleanPath(source)),
    ),
  );
  const byName = new Map(services.map((service) => [nameOf(service), service]));
  const holds = ({ kind, subject, service, timeMs }: StackNotice): boolean => {
    const isRecent = nowMs - timeMs < NOTICE_MS;
    if (kind === "service") return byName.has(service);
    if (kind === "backups") return isRecent && !byName.get(service)?.spec?.volumeBackup;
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
