/** One request of the table, sent to both engines. `{name}` in the path and the body is a learned value. */
export interface Step {
  readonly method: string;
  readonly path: string;
  /** Sent as JSON, but a string unchanged. */
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  /** Values to keep for later steps: name → path in the reply, `Version.Index` and the like. */
  readonly learn?: Readonly<Record<string, string>>;
  /**
   * Path of the object that the request updates. `{v}` is its version right before the request, which is repeated if
   * the engine itself has changed the object in between.
   */
  readonly updates?: string;
  /** The request is repeated until this holds, before the replies are compared. */
  readonly until?: (body: never) => boolean;
  /** Which part of the bodies is compared: everything, the names of the fields, or nothing. @default all */
  readonly compare?: "all" | "fields" | "nothing";
  /** Why Skep answers differently on purpose, and with which status. */
  readonly differs?: { readonly status: number; readonly why: string };
  /** Skep's message, if both reject the request and Docker words it differently. */
  readonly says?: string;
  /** Names of fields that only Skep's reply has, at any depth. The request is repeated until it has them. */
  readonly adds?: readonly string[];
}

type More = Omit<Step, "method" | "path" | "body">;

/** A GET. */
export function get(path: string, more: More = {}): Step {
  return { method: "GET", path, ...more };
}

/** GET requests that both must refuse in the same way, one for each of `paths`. */
export function gets(...paths: readonly string[]): readonly Step[] {
  return paths.map((path) => get(path));
}

/** A POST with a JSON body; undefined = none. */
export function post(path: string, body?: unknown, more: More = {}): Step {
  return { method: "POST", path, body, ...more };
}

/** A DELETE. */
export function del(path: string, more: More = {}): Step {
  return { method: "DELETE", path, ...more };
}

/** A list request with filters, as JSON. */
export function filtered(path: string, filters: unknown, more: More = {}): Step {
  const sign = path.includes("?") ? "&" : "?";
  return get(`${path}${sign}filters=${encodeURIComponent(JSON.stringify(filters))}`, more);
}

/** Standard base64. */
export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}
