import { CLIENT_HEADER } from "../../contract/api/extensions.ts";
import type { Api, Call } from "../api.ts";

/** A client whose requests say who sends them, for the record of changes. Managers ignore that where they know the user. */
export function namedClient(api: Api, name: string): Api {
  const headers = { [CLIENT_HEADER]: encodeURI(name) };
  const named = (call: Call): Call => ({ ...call, headers: { ...call.headers, ...headers } });
  return {
    ...api,
    request: <T>(call: Call) => api.request<T>(named(call)),
    stream: (call) => api.stream(named(call)),
    upgrade: (call) => api.upgrade(named(call)),
  };
}
