import { reportOn } from "../../model/data/bind-sources.ts";
import { replicaKey, type VolumeLookup } from "../../model/data/volume-copies.ts";
import { mayExpandTo, volumeRuntime, volumeSources } from "../../model/data/volume-mounts.ts";
import { BindSourceState, type Service, type VolumeName } from "../../proto/generated.ts";
import { TEMPLATED_VOLUME } from "./schema.ts";
import type { StoreView } from "./tables.ts";
import { ownerInName } from "../../contract/image-volume.ts";

type Tables = Pick<StoreView, "service" | "volumeCopy" | "node" | "directory">;

function mounting(view: Tables, { runtime, name }: VolumeName): readonly Service[] {
  const templated = [...view.service.by("volume", TEMPLATED_VOLUME)].filter(({ spec }) =>
    volumeSources(spec?.task).some((source) => mayExpandTo(source, name)),
  );
  const owners = view.service.by("imageOwner", ownerInName(name));
  return [...new Set([...view.service.by("volume", name), ...templated, ...owners])].filter(
    ({ spec, isOneOff }) => !isOneOff && volumeRuntime(spec?.task) === runtime,
  );
}

export function volumeLookupOf(view: Tables): VolumeLookup {
  return {
    copies: (key) => view.volumeCopy.by("volume", key),
    claimedBy: (replica) => view.volumeCopy.by("replica", replicaKey(replica)),
    imageCopies: (replica) => view.volumeCopy.by("imageReplica", replica),
    mounting: (volume) => mounting(view, volume),
    binding: (path) => view.service.by("bindSource", path),
    bindingBelow: (path) => view.service.by("bindParent", path),
    machineGroup: (stack) => view.service.by("machineGroup", stack),
    directory: (path) => view.directory.get(path),
    isMissingEverywhere: (path) =>
      [...view.node.all()].every(
        (node) => !node.description || reportOn(node, path)?.state === BindSourceState.MISSING,
      ),
    nodesWith: (path) => view.node.by("bindSource", path),
    service: (name) => {
      const [service] = view.service.named(name);
      return service;
    },
    node: (id) => view.node.get(id),
  };
}
