/** Writes a deployment's networks, secrets and configs to its transaction. */
import { invalid, onCode, SwarmError } from "../../../lib/errors.ts";
import { isSameData } from "../../../lib/same-data.ts";
import { DOCKER_TEXTS } from "../../../model/docker-texts.ts";
import { nameOf } from "../../../model/owner.ts";
import { siteSecretNames } from "../../../model/sites.ts";
import { objectOf } from "../../../model/stack-writes.ts";
import { configIds, secretIds } from "../../../model/workload.ts";
import { codec } from "../../../proto/codec.ts";
import {
  ChangeKind,
  type Network,
  type Secret,
  type StackObjectWrite,
} from "../../../proto/generated.ts";
import { flatMapSteps, type Steps } from "../../store/steps.ts";
import type { Transaction } from "../../store/transaction.ts";
import { checkVersion } from "../context.ts";
import { checkNewNetwork } from "../networks.ts";
import { checkNameIsFree, relabel, removeUnused } from "../secret-config-rules.ts";
import { checkConfig, checkSecret } from "../validate/secret-config.ts";
import { viewAfter } from "./end-state.ts";
import { servicesOf } from "./record.ts";

/** Adds a creation or an update. A refused creation is added too, so that the services which use the object are not refused for its absence. */
export function writeObject(tx: Transaction, write: StackObjectWrite): void {
  const { kind, object } = objectOf(write);
  const { id } = object;
  if (write.action === ChangeKind.UPDATE) {
    if (kind === "network") throw invalid("a deployment cannot update a network");
    const stored = tx.view[kind].get(id) as Secret | undefined;
    // The secret or config was removed since the deployment was planned.
    if (!stored) throw new SwarmError("out-of-sequence", DOCKER_TEXTS.outOfSequence);
    // An object that was staged (stored ahead of this transaction) becomes permanent with any update. An update
    // without a spec does only that.
    if (stored.isStaged) tx.update(kind, { ...stored, isStaged: false });
    if (!object.spec) return;
    checkVersion(stored, object.meta?.version ?? null);
    const spec = stored.spec && relabel(stored.spec, (object as Secret).spec);
    if (!isSameData(spec?.annotations, stored.spec?.annotations))
      tx.update(kind, { ...stored, spec, isStaged: false });
    return;
  }
  // The subnets of a new network must not overlap with those of the other new ones.
  const view = kind === "network" ? viewAfter(tx) : tx.view;
  tx.create(kind, object);
  if (kind === "network") return checkNewNetwork(view, object as Network);
  if (write.object === "secret") checkSecret(write.secret.spec);
  if (write.object === "config") checkConfig(write.config.spec);
  checkNameIsFree(kind, view, nameOf(object));
}

/** Adds the removal of those secrets and configs that nothing needs after the other changes of `tx`. */
export function* removeIfUnneeded(
  tx: Transaction,
  stack: string,
  old: readonly ReturnType<typeof objectOf>[],
): Steps<void> {
  if (old.length === 0) return;
  const view = viewAfter(tx);
  const revisions = yield* flatMapSteps(servicesOf(view, stack), (service) =>
    service.revisions.map(({ spec }) => codec("ServiceSpec").decode(spec)),
  );
  const neededIds = new Set([
    ...revisions.flatMap(({ task }) => [...secretIds(task), ...configIds(task)]),
    ...[...view.volume.all()].flatMap(({ spec }) => spec?.secrets.map((one) => one.secret) ?? []),
  ]);
  const neededNames = new Set(revisions.flatMap(siteSecretNames));
  for (const { kind, object } of old) {
    yield;
    if (kind === "network") throw invalid("a deployment cannot remove a network");
    const stored = view[kind].get(object.id);
    if (!stored || neededIds.has(stored.id) || neededNames.has(nameOf(stored))) continue;
    // A deployment with an unknown outcome asks to remove the objects that it staged. If it was committed after all,
    // they are no longer staged and must stay.
    if ("isStaged" in object && object.isStaged && !tx.view[kind].get(object.id)?.isStaged)
      continue;
    try {
      removeUnused(kind, tx, stored.id, view);
    } catch (error) {
      // A service still uses the object, so it stays.
      onCode(undefined, "invalid")(error);
    }
  }
}
