import {
  DispatcherService,
  LogBrokerService,
  NetworkMapsService,
  ReachBrokerService,
  StandbyService,
} from "../generated.ts";

/** The call that lasts as long as a node is registered. */
export const SESSION_PATH: string | undefined = DispatcherService.methods["session"]?.path;

/**
 * The calls that are multiplexed over a node's single gRPC stream to a manager. Logs, terminals and data have gRPC
 * calls of their own.
 */
export const CARRIED_PATHS: ReadonlySet<string | undefined> = new Set(
  [
    ...Object.values(DispatcherService.methods),
    ...Object.values(StandbyService.methods),
    NetworkMapsService.methods["follow"],
    NetworkMapsService.methods["settle"],
    LogBrokerService.methods["listenSubscriptions"],
    ReachBrokerService.methods["listenReach"],
  ].map((method) => method?.path),
);
