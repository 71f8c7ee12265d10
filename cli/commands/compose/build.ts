import type { Option } from "commander";
import { withArguments, type Build } from "../../../compose/build.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import type { SwarmCommand } from "../../command.ts";
import { selectImages } from "../../compose/selected-images.ts";
import { quietly } from "../../compose/quietly.ts";
import type { Context } from "../../context.ts";
import { ownEngine } from "../../data/own-docker.ts";
import { boolFlag, choiceFlag, listFlag, textFlag, valueFlag } from "../../flags/option.ts";
import { refusedFlags } from "../../flags/refused.ts";
import { projectTag } from "../../stack/built-images.ts";
import { makeImages } from "../../stack/make-images.ts";

interface Flags {
  readonly buildArg?: readonly string[];
  readonly builder?: string;
  readonly cache: boolean;
  readonly memory?: string;
  readonly progress?: string;
  readonly pull?: boolean;
  readonly push?: boolean;
  readonly quiet?: boolean;
  readonly ssh?: string;
  readonly withDependencies?: boolean;
}

function withFlags(build: Build, flags: Flags, context: Context): Build {
  const { builder, memory, progress, ssh, pull, quiet, cache, buildArg = [] } = flags;
  const values = Object.entries({ builder, memory, progress, ssh });
  const switches = Object.entries({ "no-cache": !cache, pull, quiet });
  const options = [
    ...build.options,
    ...values.flatMap(([flag, value]) => (value ? `--${flag}=${value}` : [])),
    ...switches.flatMap(([flag, isOn]) => (isOn ? `--${flag}` : [])),
  ];
  const pairs = buildArg.map((pair) => {
    const [name = "", ...value] = pair.split("=");
    return [name, value.length > 0 ? value.join("=") : context.env[name]] as const;
  });
  const bases = build.bases?.map((base) => withFlags(base, flags, context));
  return withArguments({ ...build, options, ...(bases && { bases }) }, pairs);
}

export async function buildServices(
  command: SwarmCommand,
  keys: readonly string[],
  flags: Flags,
  context: Context,
): Promise<void> {
  const hasDependencies = flags.withDependencies ?? false;
  const { api, stack, images, allBuilds } = await selectImages(
    command,
    keys,
    hasDependencies,
    context,
  );
  const builds = images.flatMap(({ build }) => (build ? withFlags(build, flags, context) : []));
  if (builds.length === 0)
    return context.err.write("No service has build, so nothing was built.\n");
  const pushed = flags.push ? builds.filter(({ isNamed }) => isNamed) : [];
  if (pushed.length > 0 && (await ownEngine(context)) === undefined)
    throw failedPrecondition(
      "--push needs a Docker Engine on this machine, with your logins. Start one, or omit --push: the swarm needs no registry",
    );
  const tags = new Map(builds.map(({ image }) => [image, projectTag(stack, image)]));
  const make = async (own: Context): Promise<void> => {
    const project = allBuilds.map((build) => withFlags(build, flags, context));
    await makeImages(api, { builds, project, secondNames: tags, pushed }, own);
    for (const image of tags.keys())
      own.err.write(`Built ${image}. The next swarm up deploys it.\n`);
    for (const { key } of flags.push ? builds.filter(({ isNamed }) => !isNamed) : [])
      own.err.write(`${key} has no image in its file, so it was not pushed.\n`);
  };
  await quietly(flags, context, make, "err");
}

/** Only `false` is accepted, which is what Skep's builds do anyway. */
function attestationFlag(name: string): Option {
  return valueFlag(name, "false", "Only false: nodes get images without attestations", (text) => {
    if (text === "false") return false;
    throw new Error("nodes get images without attestations. Use docker compose build --push");
  });
}

/** `swarm compose build`: gives the swarm new images, and changes no service. */
export function addComposeBuild(command: SwarmCommand, context: Context): void {
  command
    .argument("[SERVICE...]")
    .addOptions(
      listFlag("build-arg", "Set a build argument, as NAME=VALUE, or as NAME from the environment"),
      textFlag("builder", "Use this builder of your docker"),
      textFlag("m,memory", "Limit the memory of the build. BuildKit does not support it", "bytes"),
      boolFlag("no-cache", "Do not use the cache of earlier builds"),
      choiceFlag("progress", "Type of the builder's output", ["auto", "tty", "plain", "quiet"]),
      attestationFlag("provenance"),
      boolFlag("pull", "Look for newer versions of the base images"),
      boolFlag("push", "Also push the images that the files name to their registries"),
      boolFlag("q,quiet", "Show the builder's output only if it fails"),
      attestationFlag("sbom"),
      textFlag("ssh", 'SSH agent or keys for the build, such as "default"'),
      boolFlag("with-dependencies", "Also build the services that the named ones depend on"),
      ...refusedFlags({
        "--check": "it builds nothing for the swarm. Use docker compose build --check",
        "--print": "it builds nothing for the swarm. Use docker compose build --print",
      }),
    )
    .action((keys: readonly string[], flags: Flags) =>
      buildServices(command, keys, flags, context),
    );
}
