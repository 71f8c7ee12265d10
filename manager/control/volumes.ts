import { isDeepStrictEqual } from "node:util";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { Volume, VolumeSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { checkVersion, readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { notFound } from "./service-references.ts";
import { checkVolume } from "./validate/volume.ts";

const getVolume: Rpc<"getVolume"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { volume: view.volume.resolve(request.ref) };
};

const listVolumes: Rpc<"listVolumes"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "volume", request);
  return { volumes: items, next };
};

function checkSecrets(view: StoreView, spec: VolumeSpec): void {
  const missing = spec.secrets.map(({ secret }) => secret).filter((id) => !view.secret.get(id));
  notFound("secret", missing);
}

const createVolume: Rpc<"createVolume"> = async ({ store, random }, request, call) => {
  const spec = checkVolume(request.spec);
  const name = spec.annotations?.name ?? "";
  const written = make("Volume", { id: newId(random), spec });
  await store.update((tx) => {
    checkSecrets(tx.view, spec);
    if (tx.view.volume.named(name).size > 0)
      throw new SwarmError("exists", `volume ${name} already exists`);
    tx.create("volume", written);
  }, call);
  return { volume: store.view.volume.get(written.id) ?? written };
};

/** The stored spec with the labels and availability of `wanted`. No other field may change. */
function changedSpec(stored: VolumeSpec, wanted: VolumeSpec): VolumeSpec {
  const labels = wanted.annotations?.labels ?? {};
  const annotations = stored.annotations && { ...stored.annotations, labels };
  const spec = { ...stored, annotations, availability: wanted.availability };
  if (!isDeepStrictEqual(spec, wanted))
    throw invalid("only updates to Labels and Availability are allowed", {
      details: { reason: "immutable" },
    });
  return spec;
}

const updateVolume: Rpc<"updateVolume"> = async ({ store }, request, call) => {
  const wanted = checkVolume(request.spec);
  const written = await store.update((tx) => {
    const stored = tx.view.volume.resolve(request.id);
    checkVersion(stored, request.version);
    const spec = stored.spec && changedSpec(stored.spec, wanted);
    const volume: Volume = { ...stored, spec };
    tx.update("volume", volume);
    return volume;
  }, call);
  return { volume: store.view.volume.get(written.id) ?? written };
};

/**
 * Marks the volume for deletion by its driver. With `force`, or if no driver can have created it, it is removed
 * immediately.
 */
const removeVolume: Rpc<"removeVolume"> = async ({ store }, { ref, force }, call) => {
  await store.update((tx) => {
    const volume = tx.view.volume.resolve(ref);
    if (force) tx.remove("volume", volume);
    else if (volume.publishStatus.length > 0) throw failedPrecondition("volume is still in use");
    else if (!volume.volumeInfo && !volume.maybeMade) tx.remove("volume", volume);
    else if (!volume.pendingDelete) tx.update("volume", { ...volume, pendingDelete: true });
  }, call);
  return {};
};

export const volumeCalls = { getVolume, listVolumes, createVolume, updateVolume, removeVolume };
