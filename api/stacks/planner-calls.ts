/** The pure functions that the planner's thread runs. Their arguments and results are data. */
import { deserialize, serialize } from "node:v8";
import { planStackRollback } from "../../manager/stacks/planner/plan-rollback.ts";
import { storedStackIn } from "../../manager/stacks/planner/read-stored-compose.ts";
import {
  lookupsFor,
  planStack,
  type Draft,
  type Lookups,
} from "../../manager/stacks/planner/plan-stack.ts";
import { readDeployment, type StackCall } from "./read-deployment.ts";
import { projectIn } from "./unpack-project.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import type { StackRecord } from "../../contract/api/stack-record-types.ts";
import type { StackQuestions } from "../../contract/api/stack-types.ts";
import type { ProjectNames } from "../../contract/stack-changes.ts";
import type { Findings } from "../../manager/stacks/planner/prepare.ts";
import type { Deployment } from "../../manager/stacks/planner/deployment.ts";

/**
 * A serialized deployment, between two calls to the planner's thread. As bytes, it costs the main thread only a copy.
 */
type Packed = Uint8Array;

const unpack = (packed: Packed): Deployment => deserialize(packed) as Deployment;

/** A deployment, with the names of the objects that its snapshot needs. */
export interface ReadDeployment {
  readonly packed: Packed;
  readonly names: ProjectNames;
}

export function pack(deployment: Deployment): ReadDeployment {
  const stacks = [deployment.stack, deployment.edit?.base ?? []].flat();
  const namesOf = (kind: keyof ProjectNames): readonly string[] =>
    stacks.flatMap((stack) => stack[kind].map(({ name }) => name));
  const plain = stacks.flatMap(({ compose }) => compose?.plain.secrets ?? []);
  const secrets = [...namesOf("secrets"), ...plain.map(({ name }) => name)];
  const names = { networks: namesOf("networks"), secrets, configs: namesOf("configs") };
  return { packed: serialize(deployment), names };
}

export const PLANNER = {
  readProject: (call: StackCall): ReadDeployment =>
    pack(readDeployment(call, () => ({ stack: projectIn(call.name, call.body) }))),
  lookupsFor: (
    packed: Packed,
    live: readonly ServiceSpec[],
    record: StackRecord | undefined,
  ): Lookups => lookupsFor(unpack(packed), live, record),
  planStack: (packed: Packed, findings: Findings): Draft | StackQuestions =>
    planStack(unpack(packed), findings),
  planStackRollback,
  storedStackIn,
};
