/**
 * Nodes keep the volumes that only an image declares. This says what such a volume still lacks: backups and releases without a gap.
 * It also warns of anonymous volumes that a node does not keep, although their service may not start empty.
 */
import { send, type Api } from "../../client/api.ts";
import { listTasks } from "../../client/calls/tasks.ts";
import { interruptionNote } from "../../manager/stacks/planner/interruptions.ts";
import { startsFirst } from "../../manager/stacks/planner/update-order.ts";
import type { Prepared } from "../../manager/stacks/planner/prepared.ts";
import { stackFilters } from "../../client/stack/stack-objects.ts";
import { cancelled } from "../../lib/abort.ts";
import { confirm } from "../confirm.ts";
import type { Context } from "../context.ts";
import { printable } from "../render/printable.ts";
import { holdsNothing } from "../../contract/bind-mount.ts";
import { IMAGE_PATH_LABEL, imageVolumeOwner, ownerInName } from "../../contract/image-volume.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import type { Service } from "../../contract/api/service-types.ts";
import { isBackedUp } from "../../contract/views/backups.ts";

interface ImageVolume {
  readonly serviceId: string;
  readonly hasData: boolean;
  readonly advice: string;
}

/** The service's image volumes that a container has. */
function keptBy({ Spec }: Service, volumes: readonly NodeVolume[]): readonly NodeVolume[] {
  const owner = imageVolumeOwner(Spec.Name ?? "", Spec.Labels);
  return volumes.filter(
    ({ Name, IsMounted }) => owner !== "" && IsMounted && ownerInName(Name) === owner,
  );
}

function notesOn(
  service: Service,
  volumes: readonly NodeVolume[],
  runningCount: number,
): readonly string[] {
  const { Spec } = service;
  const paths = [
    ...new Set(keptBy(service, volumes).flatMap((one) => one.Labels[IMAGE_PATH_LABEL] ?? [])),
  ];
  if (paths.length === 0) return [];
  const unsaved =
    Spec.Labels?.["skep.backup.none"] !== "true" &&
    !isBackedUp(service) &&
    `${Spec.Name} keeps ${paths.join(", ")} in a volume of its image, which has no scheduled backups. ` +
      'If those files matter, set a backup schedule. If not, add skep.backup.none: "true" to its deploy.labels.';
  // Such a task stops first whatever its spec says. If the spec says so too, the deployment has the note.
  const interrupted = startsFirst(Spec) && interruptionNote(Spec, runningCount, paths);
  return [unsaved, interrupted].flatMap((note) => note || []);
}

interface Found {
  readonly risky: readonly ImageVolume[];
  readonly notes: readonly string[];
}

const NOTHING: Found = { risky: [], notes: [] };

async function imageVolumes(api: Api, stack: string): Promise<Found> {
  const wanted = await listTasks(api, { ...stackFilters(stack), "desired-state": ["running"] });
  const tasks = wanted.filter(({ Status }) => Status.State === "running");
  if (tasks.length === 0) return NOTHING;
  const { Volumes } = await send(api, "GET /skep/v1/volumes");
  const services = await send(api, "GET /services", { query: { filters: stackFilters(stack) } });
  const mounted = Volumes.filter(({ Mount }) => Mount && !holdsNothing(Mount.Target));
  const anonymous = tasks.flatMap(({ ID, ServiceID: serviceId = "" }) => {
    const { Name: name, Labels } = services.find((one) => one.ID === serviceId)?.Spec ?? {};
    if (Labels?.["skep.volume"] === "start-empty") return [];
    return mounted
      .filter(({ Mount }) => Mount?.TaskID === ID)
      .map(({ Mount, IsEmpty }) => {
        const advice = `the image of ${name} declares a volume at ${Mount?.Target}, which ends with its task. To keep such files, name the path under volumes`;
        return { serviceId, hasData: !IsEmpty, advice };
      });
  });
  return {
    risky: anonymous,
    notes: services.flatMap((one) =>
      notesOn(one, Volumes, tasks.filter(({ ServiceID }) => ServiceID === one.ID).length),
    ),
  };
}

function warn(texts: readonly string[], { err }: Context): void {
  for (const advice of new Set(texts)) err.write(`Warning: ${printable(advice)}\n`);
}

/**
 * Only advice, so it never fails a deployment that has succeeded.
 * @param known the notes that held before the deployment, which are left out
 */
export async function noteImageVolumes(
  api: Api,
  stack: string,
  known: readonly string[],
  context: Context,
): Promise<void> {
  const { risky, notes } = await imageVolumes(api, stack).catch(() => NOTHING);
  for (const note of notes.filter((one) => !known.includes(one)))
    context.err.write(`Note: ${printable(note)}\n`);
  warn(
    risky.map(({ advice }) => advice),
    context,
  );
}

/** Asks before a deployment changes a service with files in an anonymous volume. Returns the notes that hold now. */
export async function confirmImageVolumes(
  api: Api,
  { stack, services, plan, pruned, replaced }: Prepared,
  { yes }: { readonly yes?: boolean },
  context: Context,
): Promise<readonly string[]> {
  const formerNames = new Set(plan.services.flatMap(({ FormerNames = [] }) => FormerNames));
  const changed = [
    ...services.flatMap(({ service, changes }) => (service && changes.length > 0 ? service : [])),
    ...pruned.filter(({ Spec }) => formerNames.has(Spec.Name ?? "")),
    ...replaced,
  ].map(({ ID }) => ID);
  if (changed.length === 0 && services.every(({ service }) => service)) return [];
  const { risky, notes } = await imageVolumes(api, stack.name);
  const lost = risky.filter(({ serviceId, hasData }) => hasData && changed.includes(serviceId));
  if (lost.length === 0) return notes;
  warn(
    lost.map(({ advice }) => advice),
    context,
  );
  context.err.write("A new task starts without the files that are there now: save them first.\n");
  if (!yes && !(await confirm("Deploy anyway?", "--yes", context)))
    throw cancelled("nothing was deployed");
  return notes;
}
