import { once } from "node:events";
import { existsSync } from "node:fs";
import { connect } from "node:net";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import { unreachable } from "../../client/transport/errors.ts";
import { invalid } from "../../lib/errors.ts";
import { connectionFlags, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";

/** `swarm dial-stdio`: connects its input and output to a swarmd of this machine. `-H ssh://…` runs it there. */
export function addDialStdio(command: SwarmCommand, context: Context): void {
  command.action(async () => {
    const { paths, terminal, signal } = context;
    const own = existsSync(paths.socket) ? paths.socket : await context.systemSocket();
    const url = connectionFlags(command).swarmHost ?? `unix://${own ?? paths.socket}`;
    const endpoint = parseEndpoint(url);
    if (endpoint.kind !== "unix") throw invalid(`${url} is not a unix socket`);
    context.out.relay?.();
    const socket = connect({ path: endpoint.path, allowHalfOpen: true, signal });
    try {
      terminal.input.pipe(socket).pipe(terminal.output, { end: false });
      await once(socket, "end");
    } catch (error) {
      throw unreachable(endpoint, error);
    } finally {
      terminal.input.destroy();
      socket.destroy();
    }
  });
}
