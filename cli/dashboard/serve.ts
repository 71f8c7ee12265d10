import { once } from "node:events";
import http from "node:http";
import type { AddressInfo } from "node:net";
import {
  DashboardServer,
  type DashboardModules,
  type Visitor,
} from "../../dashboard/server/server.ts";
import { onAbort } from "../../lib/abort.ts";

/** The only address that the command listens on: other machines cannot reach it. */
const ADDRESS = "127.0.0.1";

/** Limit for simultaneous connections; a browser opens six, and up to three WebSockets for each tab. */
const CONNECTIONS_MAX = 512;

export interface ServeModules extends DashboardModules, Omit<Visitor, "origin"> {
  readonly signal: AbortSignal;
}

export interface Dashboard {
  /** The one-time link. */
  readonly url: string;
  /** Resolves when `signal` has aborted and the server is closed. */
  readonly closed: Promise<void>;
}

/** Serves the page on a free port, with the rights of this command. */
export async function serveDashboard(modules: ServeModules): Promise<Dashboard> {
  const { api, client, signal } = modules;
  const dashboard = new DashboardServer(modules);
  const server = http.createServer((request, response) => dashboard.answer(request, response));
  server.on("upgrade", (request, connection, head) => dashboard.upgrade(request, connection, head));
  server.maxConnections = CONNECTIONS_MAX;
  await once(server.listen(0, ADDRESS), "listening");
  const origin = `http://${ADDRESS}:${(server.address() as AddressInfo).port}`;
  const url = dashboard.invite({ api, client, origin });
  const closed = new Promise<void>((resolve) => {
    server.once("close", resolve);
    onAbort(signal, () => {
      dashboard.close();
      server.close();
      server.closeAllConnections();
    });
  });
  return { url, closed };
}
