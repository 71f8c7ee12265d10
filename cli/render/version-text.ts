import type { ServerVersion } from "../../contract/api/types.ts";

export interface ClientVersion {
  readonly Version: string;
  readonly NodeVersion: string;
  readonly Os: string;
  readonly Arch: string;
  readonly Context: string;
}

/** Both sides of the connection; no server if it did not answer. */
export interface Versions {
  readonly Client: ClientVersion;
  readonly Server: ServerVersion | null;
}

/** Columns of the labels, as in docker's output. */
const LABEL_COLUMNS = 19;

function row(indent: string, label: string, value: string | undefined): readonly string[] {
  return value ? [`${indent}${`${label}:`.padEnd(LABEL_COLUMNS - indent.length)}${value}`] : [];
}

/** `swarm version`, laid out as `docker version`. */
export function versionText({ Client, Server }: Versions): string {
  const client = [
    "Client:",
    ...row(" ", "Version", Client.Version),
    ...row(" ", "Node.js version", Client.NodeVersion),
    ...row(" ", "OS/Arch", `${Client.Os}/${Client.Arch}`),
    ...row(" ", "Context", Client.Context),
  ];
  const server = Server ? ["", ...serverLines(Server)] : [];
  return `${[...client, ...server].join("\n")}\n`;
}

function serverLines({ Platform, Components, ...server }: ServerVersion): readonly string[] {
  const title = Platform?.Name ? `Server: ${Platform.Name}` : "Server:";
  const components = Components ?? [{ Name: "Engine", Version: server.Version }];
  return [
    title,
    ...row(" ", "API version", apiText(server)),
    ...row(" ", "OS/Arch", server.Os && `${server.Os}/${server.Arch}`),
    ...components.flatMap(({ Name, Version }) => [` ${Name}:`, ...row("  ", "Version", Version)]),
  ];
}

function apiText({ ApiVersion, MinAPIVersion }: ServerVersion): string | undefined {
  return MinAPIVersion ? `${ApiVersion} (minimum version ${MinAPIVersion})` : ApiVersion;
}
