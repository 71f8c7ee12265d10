import { accessSync, constants, mkdirSync, rmSync } from "node:fs";
import path from "node:path";
import { send } from "../../client/api.ts";
import { readCertificates } from "../../client/transport/certificates.ts";
import { tokenEndpoint, type Endpoint } from "../../client/transport/endpoint.ts";
import { findManager, type FoundManager } from "../../client/transport/find-manager.ts";
import { apiOver } from "../../client/transport/open-api.ts";
import type { Login } from "../../contract/api/access-types.ts";
import {
  failedPrecondition,
  invalid,
  isSwarmError,
  messageOf,
  SwarmError,
  unavailable,
} from "../../lib/errors.ts";
import { parseTokenText } from "../../contract/token-text.ts";
import { apiOf, connectionFlags, type SwarmCommand } from "../command.ts";
import { contextName, endpointOf, type ConnectionFlags } from "../connection.ts";
import { readText, type Context } from "../context.ts";
import {
  dockerContextsOf,
  removeDockerContexts,
  writeDockerContexts,
} from "../contexts/docker-login.ts";
import {
  contextFile,
  contextNames,
  currentContext,
  DEFAULT_CONTEXT,
  readContext,
  type SavedContext,
} from "../contexts/saved-context.ts";
import { removeContext, storeFile, useContext, writeContext } from "../contexts/write-context.ts";
import { boolFlag, textFlag } from "../flags/option.ts";
import { grantText } from "../../contract/views/roles.ts";
import { expiryText } from "../render/access-rows.ts";

interface LoginFlags {
  readonly name?: string;
  readonly renew?: boolean;
}

const folderOf = (name: string, { configDir }: Context): string =>
  path.resolve(configDir, "logins", name);

function savedAs(name: string, { configDir }: Context): SavedContext | undefined {
  return contextNames(configDir).includes(name) ? readContext(configDir, name) : undefined;
}

/** The name of the context in use, whatever `-H` says. Throws unless it is a login. */
function currentLogin({ swarmContext }: ConnectionFlags, context: Context): string {
  const name = contextName(
    { swarmContext },
    { ...context, env: { SWARM_CONTEXT: context.env["SWARM_CONTEXT"] } },
  );
  if (savedAs(name, context)?.login) return name;
  throw failedPrecondition(
    `context ${name} was not made by "swarm login": name another with --context`,
  );
}

/** The server of a login, or the address of `-H` if the managers have moved. */
function loginEndpoint(name: string, flags: ConnectionFlags, context: Context): Endpoint {
  // Ignore the default team that the last login chose (`login.team`), because the user may have left it since.
  const swarmTeam =
    flags.swarmTeam ?? (context.env["SWARM_TEAM"] || savedAs(name, context)?.team) ?? "";
  const saved = endpointOf(
    { ...flags, swarmTeam, swarmHost: undefined, swarmContext: name },
    context,
  );
  return flags.swarmHost === undefined || saved.kind !== "tcp"
    ? saved
    : { ...saved, url: flags.swarmHost, fallbacks: [] };
}

async function readInvitation(file: string | undefined, context: Context): Promise<string> {
  if (file && /skep_[\da-f]{16}/.test(file))
    throw invalid(
      'other users can see arguments: run "swarm login" alone, and paste the invitation',
    );
  if (file !== undefined) return readText(file, context);
  const { env, terminal, signal } = context;
  return (
    env["SWARM_ACCESS_TOKEN"] ||
    (terminal.isInputTTY
      ? context.ask("Invitation or token: ", signal, true)
      : readText("-", context))
  );
}

/** An invitation works only once. So check before it is sent that the resulting login can be saved. */
function checkSavable(name: string | undefined, context: Context): void {
  const { configDir } = context;
  if (name !== undefined) {
    contextFile(configDir, name);
    const saved = savedAs(name, context);
    if (name === DEFAULT_CONTEXT || (saved && !saved.login))
      throw new SwarmError("exists", `context ${name} already exists: choose another --name`);
  }
  try {
    mkdirSync(configDir, { recursive: true, mode: 0o700 });
    accessSync(configDir, constants.W_OK);
  } catch (cause) {
    throw new SwarmError("denied", `cannot write to ${configDir}: ${messageOf(cause)}`, { cause });
  }
}

/** The same for each login of a user at a swarm. */
function defaultName({ Name, ClusterID }: Login): string {
  return `${/[a-z\d][\w.-]{0,31}/i.exec(Name)?.[0] ?? "user"}-${ClusterID.slice(0, 6)}`;
}

/**
 * The team that the server would choose now; if several are equally good, the `earlier` one. It is saved so that the
 * user's commands still work after they join another team.
 */
function defaultTeam({ Grants }: Login, earlier: string | undefined): string | undefined {
  const writers = Grants.filter(({ Role }) => Role !== "viewer");
  const teams = new Set((writers.length > 0 ? writers : Grants).map(({ Team }) => Team));
  if (teams.has(undefined)) return undefined;
  return [...teams].find((team) => teams.size === 1 || team === earlier);
}

async function save(
  name: string,
  login: Login,
  { endpoint, certificates }: FoundManager,
  context: Context,
): Promise<void> {
  const { configDir, env, out, err, signal } = context;
  // Check again, because the default name is known only from the server's reply.
  checkSavable(name, context);
  const old = savedAs(name, context);
  const token = path.join(folderOf(name, context), "token");
  const ca = certificates.ca && path.join(folderOf(name, context), "ca.pem");
  storeFile(token, `${login.Token}\n`);
  if (ca) storeFile(ca, String(certificates.ca));
  const hosts = parseTokenText(login.Token).addresses.map((address) => `tcp://${address}`);
  const docker = dockerContextsOf(name, login.Grants);
  const saved: SavedContext = {
    host: endpoint.url,
    fallbacks: hosts.filter((host) => host !== endpoint.url),
    description: old?.description ?? `login of ${login.Name}`,
    certificates: { ca, token },
    team: endpoint.team,
    login: {
      dockerContexts: [...docker.values()],
      team: defaultTeam(login, old?.team ?? old?.login?.team),
    },
  };
  writeContext(configDir, name, saved, false);
  useContext(configDir, name);
  out.write(`Logged in as ${login.Name}: ${login.Grants.map(grantText).join(", ")}.\n`);
  out.write(
    `The login expires ${expiryText(login.ExpiresAt, context.clock.now())}. swarm now uses the context ${name}.\n`,
  );
  for (const variable of ["SWARM_HOST", "SWARM_CONTEXT"])
    if (env[variable] && env[variable] !== name)
      err.write(`WARNING: ${variable} overrides that context: unset it\n`);
  try {
    removeDockerContexts(name, old?.login?.dockerContexts ?? [], env);
    const api = apiOver(
      { endpoint, certificates: { ...certificates, token: login.Token } },
      signal,
    );
    await writeDockerContexts(name, docker, { api, endpoint, certificates }, env);
    for (const one of docker.values()) out.write(`For docker: docker context use ${one}\n`);
  } catch (error) {
    err.write(
      `WARNING: docker got no context: ${messageOf(error)}. To try again: swarm login --renew\n`,
    );
  }
}

export function addLogin(command: SwarmCommand, context: Context): void {
  command
    .argument("[FILE|-]")
    .addOptions(
      textFlag("name", "Name of the context (default: your name and the swarm's ID)"),
      boolFlag("renew", "Extend the current login, and update its addresses and teams").conflicts(
        "name",
      ),
    )
    .action(async (file: string | undefined, { name: given, renew }: LoginFlags) => {
      const flags = connectionFlags(command);
      const { env, signal } = context;
      if (renew && file !== undefined) throw invalid("--renew takes no invitation");
      const name = renew ? currentLogin(flags, context) : (given ?? flags.swarmContext);
      checkSavable(name, context);
      const files = { ca: flags.tlscacert, cert: flags.tlscert, key: flags.tlskey };
      const endpoint =
        renew && name
          ? loginEndpoint(name, flags, context)
          : {
              ...tokenEndpoint(
                await readInvitation(file ?? flags.tokenFile, context),
                flags.swarmHost,
                files,
              ),
              team: flags.swarmTeam ?? env["SWARM_TEAM"],
            };
      const found = await reach(endpoint, signal);
      const login = await send(apiOver(found, signal), "POST /skep/v1/login");
      await save(name ?? defaultName(login), login, found, context);
    });
}

async function reach(endpoint: Endpoint, signal: AbortSignal): Promise<FoundManager> {
  const certificates = await readCertificates(endpoint);
  if (endpoint.kind === "tcp" && certificates) return findManager(endpoint, certificates, signal);
  throw invalid(`a login needs a tcp:// address, not ${endpoint.url}`);
}

export function addLogout(command: SwarmCommand, context: Context): void {
  command
    .addOption(boolFlag("f,force", "Delete the login here even if it cannot be revoked"))
    .action(async ({ force }: { readonly force?: boolean }) => {
      const { configDir, env, out, err, signal } = context;
      const flags = connectionFlags(command);
      const name = currentLogin(flags, context);
      try {
        await send(
          apiOver(await reach(loginEndpoint(name, flags, context), signal), signal),
          "DELETE /skep/v1/login",
        );
      } catch (cause) {
        signal.throwIfAborted();
        const text = `the login was not revoked: ${messageOf(cause)}`;
        const hasEnded = isSwarmError(cause, "unauthenticated");
        if (!hasEnded && !force)
          throw unavailable(`${text}\nTo delete it here anyway: swarm logout --force`, { cause });
        if (!hasEnded) err.write(`WARNING: ${text}\n`);
      }
      removeDockerContexts(name, savedAs(name, context)?.login?.dockerContexts ?? [], env);
      rmSync(folderOf(name, context), { recursive: true, force: true });
      removeContext(configDir, name);
      if (currentContext(configDir) === name) useContext(configDir, DEFAULT_CONTEXT);
      out.write(`Logged out of ${name}. If docker used its context: docker context use default\n`);
    });
}

export function addWhoami(command: SwarmCommand, context: Context): void {
  command.action(async () => {
    const { out, clock } = context;
    const caller = await send(await apiOf(command, context), "GET /skep/v1/whoami");
    const { Name, Role, Team, Label, Grants = [], MustChooseTeam, ExpiresAt } = caller;
    const role = Label && !Team ? `${Role} for the label ${Label}` : grantText(caller);
    out.write(`${Name}: ${MustChooseTeam ? "choose a team with --team" : role}\n`);
    if (Grants.length > 1) out.write(`Roles: ${Grants.map(grantText).join(", ")}\n`);
    if (ExpiresAt) out.write(`Expires ${expiryText(ExpiresAt, clock.now())} (${ExpiresAt})\n`);
  });
}
