import path from "node:path";
import { invalid } from "../../../lib/errors.ts";
import { parseEndpoint, type CertificateFiles } from "../../../client/transport/endpoint.ts";
import type { SwarmCommand } from "../../command.ts";
import type { Context } from "../../context.ts";
import { readDockerContext } from "../../contexts/docker-context.ts";
import { readKnownNodes } from "../../contexts/known-nodes.ts";
import { readContext, type SavedContext } from "../../contexts/saved-context.ts";
import { writeContext } from "../../contexts/write-context.ts";
import { HostOption } from "../../flags/host-option.ts";
import { textFlag } from "../../flags/option.ts";
import { TeamOption } from "../../flags/team-option.ts";
import { tlsOptions, type TlsFlags } from "../../flags/tls-options.ts";

export interface ContentFlags extends TlsFlags {
  readonly description?: string;
  readonly swarmHost?: string;
  readonly swarmTeam?: string;
}

interface CreateFlags extends ContentFlags {
  readonly from?: string;
  readonly fromDocker?: string;
}

export function addContentFlags(command: SwarmCommand): SwarmCommand {
  command.addOption(textFlag("description", "Description of the context"));
  command.addOption(
    new HostOption(undefined, "Its address: unix://PATH, ssh://USER@HOST or tcp://HOST:PORT"),
  );
  command.addOption(new TeamOption("Team that its commands act for"));
  for (const option of tlsOptions()) command.addOption(option);
  return command;
}

export function addContextCreate(parent: SwarmCommand, context: Context): void {
  const command = parent.command("create").description("Create a context").argument("CONTEXT");
  addContentFlags(command as SwarmCommand)
    .addOptions(
      textFlag("from", "Copy another context", "context"),
      textFlag(
        "from-docker",
        "Copy the address and certificates of a docker context",
        "name",
      ).conflicts("from"),
    )
    .action(async (name: string, { from, fromDocker, ...flags }: CreateFlags) => {
      const { configDir, env, out, err } = context;
      const base =
        fromDocker === undefined
          ? from && readContext(configDir, from)
          : readDockerContext(fromDocker, env);
      writeContext(configDir, name, await withFlags(base || undefined, flags, context), true);
      out.write(`${name}\n`);
      err.write(
        `Use it with: swarm context use ${name}, or once with: swarm --context ${name} …\n`,
      );
    });
}

/** The context after the flags are applied. Throws `invalid` for addresses and files that cannot be used. */
export async function withFlags(
  base: SavedContext | undefined,
  {
    description = base?.description,
    swarmHost,
    swarmTeam: team = base?.team,
    ...tls
  }: ContentFlags,
  { readFile, configDir }: Context,
): Promise<SavedContext> {
  const host = swarmHost ?? base?.host;
  if (host === undefined)
    throw invalid("a context needs an address, such as -H tcp://10.0.0.1:2376");
  const named = Object.entries({
    ca: tls.tlscacert,
    cert: tls.tlscert,
    key: tls.tlskey,
    token: tls.tokenFile,
  }).flatMap(([key, file]) => (file === undefined ? [] : [[key, path.resolve(file)] as const]));
  // A missing file is reported now, not at the first use.
  for (const [, file] of named) await readFile(file);
  const certificates: CertificateFiles = { ...base?.certificates, ...Object.fromEntries(named) };
  const hasTls = Object.values(certificates).some(Boolean);
  parseEndpoint(host, hasTls ? certificates : undefined);
  const known = base?.swarmId && host !== base.host ? readKnownNodes(configDir, base.swarmId) : [];
  const isKnown = known.some(({ destination }) => `ssh://${destination}` === host);
  return {
    host,
    ...((isKnown || (host === base?.host && base.sudo)) && { sudo: true }),
    ...((isKnown || host === base?.host) && base?.swarmId && { swarmId: base.swarmId }),
    ...(description && { description }),
    ...(hasTls && { certificates }),
    ...(team && { team }),
    ...(host === base?.host && base.fallbacks && { fallbacks: base.fallbacks }),
  };
}
