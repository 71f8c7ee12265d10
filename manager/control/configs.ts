import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { Config } from "../../proto/generated.ts";
import { checkVersion, readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { createNamed, relabel, removeUnused } from "./secret-config-rules.ts";
import { checkConfig } from "./validate/secret-config.ts";

const getConfig: Rpc<"getConfig"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { config: view.config.resolve(request.ref) };
};

const listConfigs: Rpc<"listConfigs"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "config", request);
  return { configs: items, next };
};

const createConfig: Rpc<"createConfig"> = async ({ store, random }, request, call) => {
  const spec = checkConfig(request.spec);
  const config = make("Config", { id: newId(random), spec });
  return { config: await createNamed("config", store, config, call) };
};

const updateConfig: Rpc<"updateConfig"> = async ({ store }, request, call) => {
  const written = await store.update((tx) => {
    const stored = tx.view.config.resolve(request.id);
    // Checked in Docker's order: clients compare contents by sending an out-of-sequence update.
    const spec = stored.spec && relabel(stored.spec, request.spec);
    checkVersion(stored, request.version);
    const config: Config = { ...stored, spec };
    tx.update("config", config);
    return config;
  }, call);
  return { config: store.view.config.get(written.id) ?? written };
};

const removeConfig: Rpc<"removeConfig"> = async ({ store }, request, call) => {
  await store.update((tx) => removeUnused("config", tx, request.ref), call);
  return {};
};

export const configCalls = { getConfig, listConfigs, createConfig, updateConfig, removeConfig };
