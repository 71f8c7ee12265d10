export type { ApiModules } from "./modules.ts";
export { ExecStreams } from "./local/exec-streams.ts";
export { LocalEngine } from "./local/local-engine.ts";
export type { Passthrough } from "./local/passthrough.ts";
export type { TlsOptions } from "./listener.ts";
export { openApiServer, type ApiServer, type ApiOptions } from "./server.ts";
export type * from "./swarm-node.ts";
