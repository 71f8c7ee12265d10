import { SwarmError, invalid } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import { readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { requireName } from "./validate/names.ts";

const getExtension: Rpc<"getExtension"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { extension: view.extension.resolve(request.ref) };
};

const listExtensions: Rpc<"listExtensions"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "extension", request);
  return { extensions: items, next };
};

const createExtension: Rpc<"createExtension"> = async (
  { store, random },
  { annotations, description },
  call,
) => {
  const { name } = requireName(annotations);
  const written = make("Extension", { id: newId(random), annotations, description });
  await store.update((tx) => {
    if (tx.view.extension.named(name).size > 0)
      throw new SwarmError("exists", `extension ${name} already exists`);
    tx.create("extension", written);
  }, call);
  return { extension: store.view.extension.get(written.id) ?? written };
};

const removeExtension: Rpc<"removeExtension"> = async ({ store }, request, call) => {
  await store.update((tx) => {
    const extension = tx.view.extension.resolve(request.ref);
    const name = extension.annotations?.name ?? "";
    const users = tx.view.resource.by("kind", name).size;
    if (users > 0) throw invalid(`extension ${name} is in use by ${users} resources`);
    tx.remove("extension", extension);
  }, call);
  return {};
};

/** The calls on extensions, which define additional kinds of objects. */
export const extensionCalls = { getExtension, listExtensions, createExtension, removeExtension };
