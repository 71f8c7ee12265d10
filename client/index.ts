/** What the package exports (docs/api.md). */
export type { Stack } from "../compose/load.ts";
export type { Service, ServiceSpec } from "../contract/api/service-types.ts";
export type { Finding, Health } from "../contract/api/skep-types.ts";
export type { Node, Task } from "../contract/api/types.ts";
export { SwarmError } from "../lib/errors.ts";
export type { RegistryLogin } from "../contract/api/stack-types.ts";
export { Client, type ConnectOptions, type LoadStackOptions } from "./client.ts";
export type { Followed } from "./follow/follow.ts";
export type { Filters } from "./api.ts";
export type { FindingCode } from "../contract/api/finding-codes.ts";
export type { Deployed, KeptFile, StackPlan, StackStep } from "../contract/api/stack-types.ts";
export type { ServiceProgress } from "./stack/watch.ts";
export type { Swarm } from "../contract/views/swarm.ts";
