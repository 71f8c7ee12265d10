import type { Web } from "../../manager/sites/web.ts";

/** No name resolves, and nothing answers. */
export const NO_WEB: Web = { resolve: async () => [], send: async () => undefined };
