import { NS_PER_MS } from "../../lib/units.ts";
import { spentBy } from "../../ca/admission.ts";
import { newJoinToken, tokenDigest } from "../../ca/tokens.ts";
import { failedPrecondition, invalid, SwarmError, unavailable } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { make } from "../../proto/codec.ts";
import type { Transaction } from "../store/transaction.ts";
import { readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { redactJoinToken } from "./redact.ts";
import { checkJoinToken } from "./validate/join-token.ts";

/** Maximum number of join tokens in addition to the cluster's own two. */
const TOKENS_MAX = 1_000;

/** Makes room for one more token: at the limit, removes all tokens that can no longer be used. */
function makeRoom(tx: Transaction, now: number): void {
  const { joinToken } = tx.view;
  if (joinToken.size < TOKENS_MAX) return;
  const spent = [...joinToken.all()].filter((token) => spentBy(token, now) !== undefined);
  if (spent.length === 0)
    throw failedPrecondition(
      `there are ${joinToken.size} join tokens already, which is the maximum: ` +
        "remove some with swarm join-token rm, or let one be used more often",
    );
  for (const token of spent) tx.remove("joinToken", token);
}

const createJoinToken: Rpc<"createJoinToken"> = async ({ store, random, clock }, request, call) => {
  const checked = checkJoinToken(request.spec);
  const { lifetimeNs } = request;
  if (lifetimeNs < 0)
    throw invalid("a join token cannot expire before it is created", {
      details: { reason: "invalid-value", field: "lifetimeNs" },
    });
  const now = clock.now();
  const expiresAtMs = lifetimeNs === 0 ? 0 : now + Math.ceil(lifetimeNs / NS_PER_MS);
  const spec = { ...checked, expiresAtMs };
  const name = spec.annotations?.name ?? "";
  const id = newId(random);
  const { token, written } = await store.update((tx) => {
    const [cluster] = tx.view.cluster.all();
    const root = cluster?.rootCa?.caCert;
    if (!root) throw unavailable("the cluster is not set up yet: try again");
    if (name !== "" && tx.view.joinToken.named(name).size > 0)
      throw new SwarmError("exists", `join token ${name} already exists`);
    makeRoom(tx, now);
    const made = newJoinToken(root, random);
    const object = make("JoinToken", { id, spec, digest: tokenDigest(made) });
    tx.create("joinToken", object);
    return { token: made, written: object };
  }, call);
  return { joinToken: redactJoinToken(store.view.joinToken.get(id) ?? written), token };
};

const listJoinTokens: Rpc<"listJoinTokens"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "joinToken", request, redactJoinToken);
  return { joinTokens: items, next };
};

const removeJoinToken: Rpc<"removeJoinToken"> = async ({ store }, { ref }, call) => {
  await store.update((tx) => tx.remove("joinToken", tx.view.joinToken.resolve(ref)), call);
  return {};
};

/** The calls on join tokens that users create in addition to the cluster's own two. */
export const joinTokenCalls = { createJoinToken, listJoinTokens, removeJoinToken };
