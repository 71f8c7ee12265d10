import { get } from "node:http";
import { createInterface } from "node:readline";
import type { Manager } from "./managers.ts";

interface NodeEvent {
  readonly Actor: { readonly ID: string; readonly Attributes: Readonly<Record<string, string>> };
}

/** Collects the hollow nodes that are declared down, and prints why, until it is disposed. */
export function watchDown(
  { socketPath, client }: Manager,
  say: (line: string) => void,
): Disposable & { readonly ids: ReadonlySet<string> } {
  const ids = new Set<string>();
  const explain = async (id: string): Promise<void> => {
    const { Status } = (await client.call("GET", `/nodes/${id}`)) as { Status: unknown };
    say(`node ${id} was declared down: ${JSON.stringify(Status)}`);
  };
  const filters = encodeURIComponent(JSON.stringify({ type: ["node"] }));
  const request = get({ socketPath, path: `/events?filters=${filters}` }, (response) => {
    createInterface(response)
      .on("line", (line) => {
        const { ID, Attributes } = (JSON.parse(line) as NodeEvent).Actor;
        if (Attributes["state.new"] !== "down" || !Attributes["name"]?.startsWith("hollow")) return;
        ids.add(ID);
        explain(ID).catch((error: unknown) =>
          say(`node ${ID} was declared down: ${String(error)}`),
        );
      })
      // The connection is cut when the watch ends.
      .on("error", () => {});
  });
  return { ids, [Symbol.dispose]: () => void request.destroy() };
}
