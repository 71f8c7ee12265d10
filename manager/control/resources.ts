import { SwarmError, invalid } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { Resource } from "../../proto/generated.ts";
import { checkVersion, readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { requireName } from "./validate/names.ts";

const getResource: Rpc<"getResource"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { resource: view.resource.resolve(request.ref) };
};

const listResources: Rpc<"listResources"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "resource", request);
  return { resources: items, next };
};

const createResource: Rpc<"createResource"> = async (
  { store, random },
  { annotations, kind, payload },
  call,
) => {
  const { name } = requireName(annotations);
  if (kind === "") throw invalid("Resource must belong to an Extension");
  const written = make("Resource", { id: newId(random), annotations, kind, payload });
  await store.update((tx) => {
    const extensions = [...tx.view.extension.named(kind)];
    if (!extensions.some((extension) => extension.annotations?.name === kind))
      throw invalid(`Kind ${kind} is not registered`);
    if (tx.view.resource.named(name).size > 0)
      throw new SwarmError("exists", `resource ${name} already exists`);
    tx.create("resource", written);
  }, call);
  return { resource: store.view.resource.get(written.id) ?? written };
};

/** Changes annotations and payload. Those that the request leaves out stay as they are. */
const updateResource: Rpc<"updateResource"> = async (
  { store },
  { id, version, annotations, payload },
  call,
) => {
  const written = await store.update((tx) => {
    const stored = tx.view.resource.resolve(id);
    checkVersion(stored, version);
    if (annotations && annotations.name !== stored.annotations?.name)
      throw invalid("Resource names cannot be changed");
    const resource: Resource = {
      ...stored,
      annotations: annotations ?? stored.annotations,
      payload: payload.length > 0 ? payload : stored.payload,
    };
    tx.update("resource", resource);
    return resource;
  }, call);
  return { resource: store.view.resource.get(written.id) ?? written };
};

const removeResource: Rpc<"removeResource"> = async ({ store }, request, call) => {
  await store.update((tx) => tx.remove("resource", tx.view.resource.resolve(request.ref)), call);
  return {};
};

/** The calls on resources, which are objects of the kinds defined by extensions. */
export const resourceCalls = {
  getResource,
  listResources,
  createResource,
  updateResource,
  removeResource,
};
