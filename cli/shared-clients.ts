import type { Api } from "../client/api.ts";
import type { Context } from "./context.ts";

/**
 * A context in which the parts of one command share one API client for each endpoint, because each new client would
 * have to search for a manager again.
 */
export function sharingClients(context: Context): Context {
  const clients = new Map<string, Promise<Api>>();
  const connect: Context["connect"] = (endpoint, signal, ...listeners) => {
    const open = (): Promise<Api> => context.connect(endpoint, signal, ...listeners);
    if (signal !== context.signal) return open();
    const key = JSON.stringify(endpoint);
    const client = clients.get(key) ?? open();
    clients.set(key, client);
    return client;
  };
  return { ...context, connect };
}
