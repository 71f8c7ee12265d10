/** Hands the secrets of a build to `docker build`, without putting their values into arguments. */
import { isUtf8 } from "node:buffer";
import { existsSync, readFileSync, statSync } from "node:fs";
import type { Build, BuildSecret } from "../../compose/build.ts";
import { failedPrecondition } from "../../lib/errors.ts";

/** Linux allows 128 KiB for a variable. */
const VARIABLE_BYTES_MAX = 100 << 10;

/** Docker reads the value of `--secret` as a line of CSV. */
function field(text: string): string {
  return /[",]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

const isThere = (file: string): boolean => existsSync(file) && !statSync(file).isDirectory();

function fitsVariable(file: string): boolean {
  if (statSync(file).size > VARIABLE_BYTES_MAX) return false;
  const bytes = readFileSync(file);
  return isUtf8(bytes) && !bytes.includes(0);
}

/** The file of a secret that cannot be sent to a node, which gets secrets as variables. */
export function unsendableSecret({ secrets = [] }: Build): string | undefined {
  return secrets.find(({ file }) => file !== undefined && isThere(file) && !fitsVariable(file))
    ?.file;
}

/** @throws SwarmError if a secret has no value. Only a command that builds needs them. */
export function checkSecrets({ image, secrets = [] }: Build): void {
  const isMissing = ({ file, value }: BuildSecret): boolean =>
    file === undefined ? value === undefined : !isThere(file);
  const { id, file, variable } = secrets.find(isMissing) ?? {};
  if (id === undefined) return;
  const next = file === undefined ? `set the variable ${variable}` : `create the file ${file}`;
  throw failedPrecondition(`the build of ${image} needs the secret ${id}: ${next}`, {
    details: { reason: "undefined-reference", kind: "secret", name: id },
  });
}

/** The build with its secrets as options and variables. */
export function withSecrets(build: Build, place: "here" | "node"): Build {
  const options = [...build.options];
  const variables = { ...build.variables };
  for (const [at, { id, file, value = "" }] of (build.secrets ?? []).entries()) {
    const variable = `SKEP_BUILD_SECRET_${at}`;
    const isFile = file !== undefined && place === "here";
    if (!isFile) variables[variable] = file === undefined ? value : readFileSync(file, "utf8");
    options.push(
      `--secret=${field(`id=${id}`)},${field(isFile ? `src=${file}` : `env=${variable}`)}`,
    );
  }
  return { ...build, options, variables };
}
