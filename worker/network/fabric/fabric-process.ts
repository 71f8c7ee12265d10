import { join } from "node:path";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { buildVersion } from "../../../lib/version.ts";
import { NamespaceSockets } from "../../namespace-sockets.ts";
import { isTaskLink } from "../kernel/names.ts";
import { Listener } from "../names/listener.ts";
import { DNS_PORT, OverlayNameServer } from "../names/name-server.ts";
import { askFromFabric } from "./ask-from-fabric.ts";
import { Driver } from "./driver.ts";
import { Endpoints, type StoredEndpoints } from "./endpoints.ts";
import { EngineResolvers } from "./engine-resolvers.ts";
import type { FabricServices } from "./fabric-server.ts";
import { KnownOverlays, type StoredOverlays } from "./known-overlays.ts";
import { FabricNamespace, type FabricNamespaceOptions } from "./namespace.ts";
import type { FabricCalls } from "./protocol.ts";
import { StateFile } from "./state-file.ts";

export interface FabricProcessModules extends BaseModules {
  /** Stops accepting requests, and exits once those in flight are answered. */
  readonly exit: () => void;
}

export interface FabricProcess extends FabricServices {
  /** Whether no overlay is in use, and no task is connected. */
  isIdle(): Promise<boolean>;
  /** Whether the fabric (the network namespace with the node's overlays) would outlive this process. */
  isKept(): boolean;
  /** Writes what the next process needs. */
  save(): void;
}

/** Opens the fabric, and serves DNS queries in it from what an earlier process has stored. */
export async function openFabricProcess(
  options: FabricNamespaceOptions,
  { exit, ...modules }: FabricProcessModules,
): Promise<FabricProcess> {
  const { clock, log } = modules;
  const fabric = await FabricNamespace.open(options, clock);
  const overlaysFile = new StateFile<StoredOverlays>(join(options.dir, "overlays.json"), log);
  const endpointsFile = new StateFile<StoredEndpoints>(join(options.dir, "endpoints.json"), log);
  const overlays = new KnownOverlays(overlaysFile, clock);
  const endpoints = new Endpoints(endpointsFile, fabric.identity);

  const sockets = new NamespaceSockets(fabric.enter, clock);
  const askOnOverlay = askFromFabric(await sockets.udp("udp4"), sockets);
  const resolvers = new EngineResolvers(askOnOverlay, endpoints);
  const addressesOf = (address: string): readonly string[] =>
    endpoints.ofContainerAt(address).map((endpoint) => endpoint.address);
  const names = new OverlayNameServer(
    {},
    {
      ...modules,
      directory: overlays.directory,
      containers: { addressesOf, ask: resolvers.ask },
      askOnOverlay,
      nameserversOf: (taskId) => overlays.resolversOf(taskId),
    },
  );
  const listener = new Listener({ clock, respond: names.respond });
  listener.serveUdp(await sockets.udp("udp4", DNS_PORT));
  listener.serveTcp(await sockets.listen({ host: "0.0.0.0", port: DNS_PORT }));
  sockets.rest();

  const run = `${process.pid} ${clock.now()}`;
  const { userNamespace } = options;
  const greeting = {
    run,
    version: buildVersion(),
    namespace: fabric.file,
    keeper: fabric.pausePid,
    userNamespace,
  };
  const calls: FabricCalls = {
    hello: () => greeting,
    follow({ run: known, patches }) {
      if (known !== "" && known !== run) return false;
      overlays.follow(patches, known === "");
      return true;
    },
    resolvers({ taskId, servers }) {
      overlays.setResolvers(taskId, servers);
      return null;
    },
    heard(addresses) {
      const heard = addresses.filter((address) => names.heardAt(address) > 0);
      return Object.fromEntries(
        heard.map((address) => [address, clock.monotonic() - names.heardAt(address)]),
      );
    },
    wait: () => new Promise(() => {}),
    async exit({ removes }) {
      if (removes) {
        overlays.close();
        for (const file of [overlaysFile, endpointsFile]) file.remove();
        await fabric.remove();
      }
      exit();
      return null;
    },
  };
  const onEngine = (): void => resolvers.forget();
  const driver = new Driver({ clock, log, fabric, overlays, endpoints, onEngine });
  driver.resume();
  return {
    log,
    calls,
    driver,
    isIdle: async () => overlays.size === 0 && !(await fabric.links()).some(isTaskLink),
    isKept: () => fabric.isKept,
    save: () => overlays.close(),
  };
}
