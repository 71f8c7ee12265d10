/** Builds the spec of the one-off service in which a restore drill (a test restore) runs its check command. Pure. */
import { isDeclaredData, isSystemPath } from "../../contract/bind-mount.ts";
import { nameOf } from "../../model/owner.ts";
import { taskScope } from "../../model/task-scope.ts";
import { isLocalMount } from "../../model/data/task-storage.ts";
import { expandName, type TemplateScope } from "../../model/template.ts";
import { nodeScopeOf, replicaOf } from "../../model/data/volume-mounts.ts";
import { workloadOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import {
  MountType,
  type Mount,
  type Node,
  type Service,
  type ServiceSpec,
} from "../../proto/generated.ts";
import { oneOffName } from "../../model/one-off-name.ts";
import { oneOffSpec } from "../node-work/one-off-service.ts";
import { wordsOf } from "./command.ts";
import { FILE_SUBPATH } from "../../contract/file-volume.ts";
import { writableFilesOf } from "../../model/data/file-volumes.ts";

/** If the node runs out of memory, the kernel kills the check first. */
const OOM_SCORE_ADJ = 1_000;

export interface DrillSite {
  /** The id of the one-off service. */
  readonly id: string;
  readonly nodeId: string;
  /** The slot of the replica whose data is tested, and that replica's node. */
  readonly slot: number;
  readonly home: Node | undefined;
  /** The scratch volumes, which hold the restored data: their names, by the source of the mount that each replaces. */
  readonly volumes: ReadonlyMap<string, string>;
  /** The mount paths of the volumes that only the image declares, by volume name. */
  readonly imagePaths?: ReadonlyMap<string, string>;
  readonly bridgeId: string;
}

/** Expands a template as for the tested replica. A template that the leader cannot expand cheaply is left to the node. */
function expanded(text: string, scope: TemplateScope): string {
  return expandName(text, scope) ?? text;
}

/** The mounts that the check gets in place of `mount`. None gives write access to live data, or access to another program. */
function mountsFor(mount: Mount, { volumes }: DrillSite, scope: TemplateScope): readonly Mount[] {
  const { type, readOnly, volume } = mount;
  const source = expanded(mount.source, scope);
  const target = expanded(mount.target, scope);
  const scratch = isLocalMount(mount) ? volumes.get(mount.source) : undefined;
  if (scratch !== undefined) {
    const options = { noCopy: true, subpath: volume?.subpath ?? "", labels: {}, driver: null };
    return [{ ...mount, source: scratch, target, volume: options }];
  }
  if (type === MountType.BIND) {
    // Sockets are excluded by name: a read-only mount still accepts connections, and the node may not have reported the
    // file's type.
    const isSafe = readOnly && !isSystemPath(source) && !/\.sock(?:et)?$/.test(source);
    return isSafe ? [{ ...mount, source, target }] : [];
  }
  const isAnonymous = type === MountType.VOLUME && source === "" && !volume?.driver;
  return type === MountType.TMPFS || isAnonymous ? [{ ...mount, target }] : [];
}

/**
 * The service's main container, with the check as its command. The one-off service belongs to no team, so it counts
 * against no quota, and team members cannot change it.
 */
export function drillSpec(service: Service, site: DrillSite): ServiceSpec {
  const { id, nodeId, slot, home, bridgeId } = site;
  const original = service.spec ?? make("ServiceSpec");
  const exec = make("ExecAsk", { command: wordsOf(original.volumeBackup?.check ?? "") });
  const base = oneOffSpec(original, id, make("RunAsk", { exec, replacesEntrypoint: true }));
  const own = base.task?.runtime === "container" ? base.task.container : make("ContainerSpec");
  const replica = { ...replicaOf(service, slot), id, nodeId: home?.id ?? nodeId };
  const scope = taskScope(replica, nodeScopeOf(home));
  const ofImage = [...(site.imagePaths ?? [])].map(([source, target]) =>
    make("Mount", { type: MountType.VOLUME, source, target }),
  );
  const mounts = [...(workloadOf(original.task)?.mounts ?? []), ...ofImage];
  const isLive = ({ type, target, readOnly }: Mount): boolean =>
    type === MountType.BIND &&
    !readOnly &&
    isDeclaredData(target, original.task?.dataTargets ?? []);
  // A writable secret or config that the backup contains is mounted from its scratch volume. All others become read-only,
  // or the check could create a volume that stays behind.
  const files = writableFilesOf(replica, own).flatMap(({ volume, target }) => {
    const source = site.volumes.get(volume);
    const options = make("MountVolumeOptions", { noCopy: true, subpath: FILE_SUBPATH });
    return source ? make("Mount", { type: MountType.VOLUME, source, target, volume: options }) : [];
  });
  const task = make("TaskSpec", {
    runtime: "container",
    container: {
      ...own,
      env: own.env.map((entry) => expanded(entry, scope)),
      mounts: mounts
        .filter((mount) => !isLive(mount))
        .flatMap((mount) => mountsFor(mount, site, scope))
        .concat(files),
      secrets: own.secrets.filter(({ file }) => !files.some(({ target }) => target === file?.name)),
      writableSecrets: [],
      // These would let it reach the node's disks, or the processes of the replica.
      privileged: false,
      devices: [],
      deviceCgroupRules: [],
      hostNamespaces: own.hostNamespaces.filter((name) => name === "user"),
      oomScoreAdj: OOM_SCORE_ADJ,
      // A check that is stopped must not get the chance to exit with 0.
      stopSignal: "SIGKILL",
    },
    // Drop the reservations: in addition to the running replica's, they might never fit on the node.
    resources: base.task?.resources ? { ...base.task.resources, reservations: null } : null,
    restart: base.task?.restart ?? null,
    logDriver: base.task?.logDriver ?? null,
    placement: make("Placement", { constraints: [`node.id==${nodeId}`] }),
    // No network. Nodes of every version pass `nodeNetwork` to their engine; `target` only has to name an existing network
    // that is not an overlay.
    networks: [make("NetworkAttachmentConfig", { target: bridgeId, nodeNetwork: "none" })],
  });
  const annotations = make("Annotations", { name: oneOffName(nameOf(service), "drill", id) });
  return { ...base, annotations, task, needsNoBackup: true };
}
