import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { Secret } from "../../proto/generated.ts";
import { checkVersion, readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { createNamed, relabel, removeUnused } from "./secret-config-rules.ts";
import { redactSecret } from "./redact.ts";
import { checkSecret } from "./validate/secret-config.ts";

const getSecret: Rpc<"getSecret"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { secret: redactSecret(view.secret.resolve(request.ref)) };
};

const listSecrets: Rpc<"listSecrets"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "secret", request, redactSecret);
  return { secrets: items.filter((secret) => !secret.internal), next };
};

const createSecret: Rpc<"createSecret"> = async ({ store, random }, request, call) => {
  const spec = checkSecret(request.spec);
  const secret = make("Secret", { id: newId(random), spec });
  return { secret: redactSecret(await createNamed("secret", store, secret, call)) };
};

const updateSecret: Rpc<"updateSecret"> = async ({ store }, request, call) => {
  const written = await store.update((tx) => {
    const stored = tx.view.secret.resolve(request.id);
    // Checked in Docker's order: clients compare contents by sending an out-of-sequence update.
    const spec = stored.spec && relabel(stored.spec, request.spec);
    checkVersion(stored, request.version);
    const secret: Secret = { ...stored, spec };
    tx.update("secret", secret);
    return secret;
  }, call);
  return { secret: redactSecret(store.view.secret.get(written.id) ?? written) };
};

const removeSecret: Rpc<"removeSecret"> = async ({ store }, request, call) => {
  await store.update((tx) => removeUnused("secret", tx, request.ref), call);
  return {};
};

/** The calls on secrets. A secret's data is sent to tasks only, never back to a client. */
export const secretCalls = { getSecret, listSecrets, createSecret, updateSecret, removeSecret };
