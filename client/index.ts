/** What the package exports (docs/client.md). */
export type { Stack } from "./compose/load.ts";
export type { Service, ServiceSpec } from "../lib/docker-api/service-types.ts";
export type { Finding, Health } from "../lib/docker-api/skep-types.ts";
export type { Node, Task } from "../lib/docker-api/types.ts";
export { SwarmError } from "../lib/errors.ts";
export type { RegistryLogin } from "../lib/docker-api/stack-types.ts";
export { Client, type ConnectOptions, type LoadStackOptions } from "./client.ts";
export type { Followed } from "./follow/follow.ts";
export type { Filters } from "./api.ts";
export type { FindingCode } from "../lib/docker-api/finding-codes.ts";
export type { Deployed, KeptFile, StackPlan, StackStep } from "../lib/docker-api/stack-types.ts";
export type { ServiceProgress } from "./stack/verdicts.ts";
export type { Swarm } from "./views/swarm.ts";
