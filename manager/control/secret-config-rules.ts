import { isDeepStrictEqual } from "node:util";
import { SwarmError, invalid } from "../../lib/errors.ts";
import { isOpen } from "../../model/handover.ts";
import { nameOf } from "../../model/owner.ts";
import { siteSecretIds } from "../../model/sites.ts";
import { configIds, secretIds } from "../../model/workload.ts";
import type { Call } from "../../proto/call.ts";
import type { Annotations, Service, ServiceSpec } from "../../proto/generated.ts";
import type { Objects } from "../store/schema.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import type { ControlStore } from "./context.ts";
import { usersOf } from "./service-update.ts";

type Noun = "secret" | "config";

interface SecretOrConfigSpec {
  readonly annotations: Annotations | null;
  readonly data: Uint8Array;
}

/**
 * The stored spec with the labels of `wanted`. All other fields are fixed at creation; to change the data, a
 * service is given a new secret or config under a new name. An update may leave out the data.
 */
export function relabel<S extends SecretOrConfigSpec>(stored: S, wanted: S | null): S {
  const data = wanted && wanted.data.length > 0 ? wanted.data : stored.data;
  const labels = wanted?.annotations?.labels ?? {};
  const annotations = stored.annotations && { ...stored.annotations, labels };
  const updated = { ...stored, annotations };
  if (!wanted || !isDeepStrictEqual(plain({ ...wanted, data }), plain(updated)))
    throw invalid("only updates to Labels are allowed");
  return updated;
}

/** The spec with its data as a string, so that buffers and arrays with equal bytes compare as equal. */
function plain<S extends SecretOrConfigSpec>(spec: S): object {
  return { ...spec, data: Buffer.from(spec.data).toString("base64") };
}

export function checkNameIsFree(noun: Noun, view: StoreView, name: string): void {
  const details = { reason: "name-taken", kind: noun } as const;
  if (view[noun].named(name).size > 0)
    throw new SwarmError("exists", `${noun} ${name} already exists`, { details });
}

/** Stores a new secret or config. Returns it as it is stored. */
export async function createNamed<N extends Noun>(
  noun: N,
  store: ControlStore,
  object: Objects[N],
  call: Call,
): Promise<Objects[N]> {
  await store.update((tx) => {
    checkNameIsFree(noun, tx.view, nameOf(object));
    tx.create(noun, object);
  }, call);
  return (store.view[noun].get(object.id) as Objects[N] | undefined) ?? object;
}

const namesOf = (services: readonly Service[]): string =>
  services.map((service) => service.spec?.annotations?.name ?? service.id).join(", ");

const nounOf = ({ length }: readonly Service[]): string => (length === 1 ? "service" : "services");

/** Removes a secret or config, unless services use it or may roll back to it. The error names those services. */
export function removeUnused(noun: Noun, tx: Transaction, ref: string, view = tx.view): void {
  const object = view[noun].resolve(ref);
  const name = nameOf(object);
  const idsOf = (spec: ServiceSpec | null): readonly string[] =>
    noun === "secret"
      ? [...secretIds(spec?.task ?? null), ...siteSecretIds(spec?.https)]
      : configIds(spec?.task ?? null);
  const { now, rollback } = usersOf(view, (spec) => idsOf(spec).includes(object.id));
  const users = [...now, ...rollback];
  if (now.length > 0)
    throw invalid(
      `${noun} '${name}' is in use by the following ${nounOf(users)}: ${namesOf(users)}`,
    );
  if (rollback.length > 0)
    throw invalid(
      `${noun} '${name}' is kept for a rollback of the following ${nounOf(rollback)}, until the update there ` +
        `has completed: ${namesOf(rollback)}. "docker service inspect --pretty" shows how far it is`,
    );
  const source = [...view.handover.all()].find(
    ({ https, passages }) =>
      siteSecretIds(https).includes(object.id) &&
      passages.some((one) => isOpen(one) && view.service.get(one.receiverId)),
  );
  if (source)
    throw invalid(
      `${noun} '${name}' is in use by a site that the old tasks of ${source.annotations?.name} still serve: see swarm proxy ls`,
      { details: { reason: "in-use", kind: noun, name } },
    );
  tx.remove(noun, object);
}
