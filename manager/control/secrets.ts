import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { Secret } from "../../proto/generated.ts";
import { checkVersion, readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { checkUnused, nameTaken, relabel } from "./secret-config-rules.ts";
import { usersOf } from "./service-update.ts";
import { redactSecret } from "./redact.ts";
import { checkSecret } from "./validate/secret-config.ts";
import { secretIds } from "../../model/workload.ts";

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
  const name = spec.annotations?.name ?? "";
  const written = make("Secret", { id: newId(random), spec });
  await store.update((tx) => {
    if (tx.view.secret.named(name).size > 0) throw nameTaken("secret", name);
    tx.create("secret", written);
  }, call);
  return { secret: redactSecret(store.view.secret.get(written.id) ?? written) };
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
  await store.update((tx) => {
    const secret = tx.view.secret.resolve(request.ref);
    const name = secret.spec?.annotations?.name ?? "";
    checkUnused(
      "secret",
      name,
      usersOf(tx.view, (task) => secretIds(task).includes(secret.id)),
    );
    tx.remove("secret", secret);
  }, call);
  return {};
};

/** The calls on secrets. A secret's data is sent to tasks only, never back to a client. */
export function secretApi(modules: ControlModules) {
  return bindCalls(modules, { getSecret, listSecrets, createSecret, updateSecret, removeSecret });
}
