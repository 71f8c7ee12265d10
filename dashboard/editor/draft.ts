/** A stack that is being edited, and the requests for it. */
import { ifFound, send } from "../../client/api.ts";
import { invalid, isSwarmError, unavailable } from "../../lib/errors.ts";
import {
  NO_REVISION,
  type KeptFile,
  type KeptStack,
  type StackPlan,
  type PlannedStack,
  type StackProblems,
} from "../../contract/api/stack-types.ts";
import { swarmLine } from "../actions/action.ts";
import { changeApi, ENDED } from "../api.ts";
import { CONFLICT_START, mergeOrder } from "../core/merge-text.ts";
import { base64Of, fileText } from "../core/text.ts";
import type { BodyOf } from "../../contract/routes/table.ts";
import { openQuestions } from "../../contract/open-questions.ts";

export interface Draft {
  readonly name: string;
  /** The deployment that the edit began from. */
  readonly base: KeptStack;
  /** The Compose files; later ones are merged into earlier ones. */
  readonly files: readonly { readonly path: string; readonly text: string }[];
  /** Files that they refer to. */
  readonly others: readonly KeptFile[];
  /** In the syntax of `.env`. */
  readonly variables: string;
  /** The names of deployed variables to unset. */
  readonly unset: string;
  readonly profiles: string;
  /** The base directory of relative paths. */
  readonly directory: string;
  readonly prune: boolean;
  /** The answer for mounts that get other storage: `keep`, `leave`, or none. */
  readonly data?: string;
  readonly allowPrivileged: boolean;
  readonly revert: boolean;
  /** Whether all digests are looked up again. */
  readonly resolve: boolean;
}

/** The manager's answer to a draft: its errors, or its plan. */
export type Review = PlannedStack | StackProblems;

const EXAMPLE = `services:
  web:
    image: nginx:alpine
    ports:
      - "8080:80"
    deploy:
      replicas: 2
`;

const NOT_KEPT: KeptStack = { Files: [], Revision: NO_REVISION };

/** The text of files. Throws `invalid` for a file that is not text. */
export function textsOf(files: readonly KeptFile[]): Draft["files"] {
  return files.map(({ Path: path, Data }) => ({ path, text: fileText(Data, path) }));
}

/** Whether the draft has the Compose files of a deployment. */
export function hasFilesOf({ files }: Draft, { Files }: KeptStack): boolean {
  return JSON.stringify(files) === JSON.stringify(textsOf(Files));
}

/** An unchanged draft of a deployment, or else an example. */
export function draftOf(name: string, base: KeptStack = NOT_KEPT): Draft {
  const example = { path: "compose.yaml", text: name === "" ? EXAMPLE : "" };
  return {
    name,
    base,
    files: base.Files.length > 0 ? textsOf(base.Files) : [example],
    others: [],
    variables: "",
    unset: "",
    profiles: base.Inputs?.Profiles.join(", ") ?? "",
    directory: base.Inputs?.Directory ?? "",
    allowPrivileged: base.Inputs?.AllowPrivileged ?? false,
    prune: false,
    revert: false,
    resolve: false,
  };
}

/** The text of a file in one of several versions of a stack. A single file may have another path in each. */
export function textIn(files: Draft["files"], path: string, isSingle: boolean): string {
  return files.find((file) => isSingle || file.path === path)?.text ?? "";
}

type Merge = (base: string, mine: string, theirs: string) => string;

/** Fetches the code that merges files. */
export async function loadMerge(): Promise<Merge> {
  const { mergeYaml } = await import("../core/merge-yaml.ts").catch((cause: unknown) => {
    throw new Error(ENDED, { cause });
  });
  return mergeYaml;
}

/** The draft with the changes of a later deployment merged in. */
export function rebased(draft: Draft, base: KeptStack, mergeYaml: Merge): Draft {
  if (base.Files.length === 0) return { ...draft, base };
  const old = draftOf(draft.name, draft.base);
  const theirs = draftOf(draft.name, base);
  const isSingle = [old, theirs, draft].every(({ files }) => files.length === 1);
  const pathsOf = ({ files }: Draft): readonly string[] => files.map(({ path }) => path);
  const paths = isSingle
    ? pathsOf(theirs)
    : mergeOrder(pathsOf(old), pathsOf(draft), pathsOf(theirs));
  const files = paths.map((path) => {
    const of = (one: Draft): string => textIn(one.files, path, isSingle);
    return {
      path,
      text: mergeYaml(old.base.Files.length > 0 ? of(old) : "", of(draft), of(theirs)),
    };
  });
  const filled = files.filter(({ text }) => text !== "");
  const option = <K extends keyof Draft>(key: K): Draft[K] =>
    draft[key] === old[key] ? theirs[key] : draft[key];
  return {
    ...draft,
    base,
    files: filled.length > 0 ? filled : files.slice(0, 1),
    profiles: option("profiles"),
    directory: option("directory"),
    allowPrivileged: option("allowPrivileged"),
  };
}

const wordsOf = (text: string): readonly string[] => text.split(/[\s,]+/).filter(Boolean);

function bodyOf(draft: Draft): BodyOf<"POST /skep/v1/stacks/:name"> {
  const { base, files, others } = draft;
  const open = files.find(({ text }) => text.includes(CONFLICT_START));
  if (open)
    throw invalid(
      `${open.path} has both versions of some lines. Keep one after "${CONFLICT_START}", and delete the markers.`,
    );
  // An unchanged file keeps its encoding.
  const encoded = files.map(
    ({ path, text }): KeptFile =>
      base.Files.find(({ Path, Data }) => Path === path && fileText(Data, path) === text) ?? {
        Path: path,
        Data: base64Of(text),
      },
  );
  // If the deployed profiles and `AllowPrivileged` are known, the form has shown them, so an empty field means to unset
  // them.
  const isKnown = base.Inputs !== undefined;
  return {
    Files: [...others, ...encoded],
    ComposeFiles: files.map(({ path }) => path),
    DotEnv: draft.variables,
    Profiles: wordsOf(draft.profiles),
    Directory: draft.directory,
    Prune: draft.prune,
    ...(draft.data && { Data: { "*": draft.data } }),
    AllowPrivileged: draft.allowPrivileged,
    Base: base.Revision,
    Revert: draft.revert,
    Unset: { Variables: wordsOf(draft.unset), Profiles: isKnown, AllowPrivileged: isKnown },
    ...(draft.resolve && { ResolveImage: "always" }),
  };
}

/** The last deployment of a stack. It has no files if none are kept. */
export async function readBase(name: string, signal: AbortSignal): Promise<KeptStack> {
  const request = send(changeApi(signal), "GET /skep/v1/stacks/:name/files", { name });
  return (await ifFound(request)) ?? NOT_KEPT;
}

/** Asks what deploying the draft would change. */
export async function review(draft: Draft, signal: AbortSignal): Promise<Review> {
  const reply = await send(changeApi(signal), "POST /skep/v1/stacks/:name/plan", {
    name: draft.name,
    query: { problems: true },
    body: bodyOf(draft),
  });
  if ("Questions" in reply) throw openQuestions(draft.name, reply.Questions);
  return reply;
}

/** Deploys the draft, unless its plan is no longer `plan`. */
export async function deploy(draft: Draft, plan: StackPlan, signal: AbortSignal): Promise<void> {
  const body = { ...bodyOf(draft), Planned: plan.ID };
  await send(changeApi(signal), "POST /skep/v1/stacks/:name", { name: draft.name, body }).catch(
    (cause: unknown) => {
      if (!isSwarmError(cause, "unavailable", "aborted", "deadline")) throw cause;
      throw unavailable(
        `Your draft may have been deployed: review the plan again to find out. ${cause.message}`,
        { cause },
      );
    },
  );
}

/** The command that deploys the same files, given their `.env`. `swarm up` would change the mode of a stack that runs outside Compose mode. */
export function deployLine(draft: Draft, isCompose: boolean): string {
  const flags = [
    ...draft.files.flatMap(({ path }) => [isCompose ? "-f" : "-c", path]),
    ...wordsOf(draft.profiles).flatMap((profile) => ["--profile", profile]),
    ...(draft.prune ? ["--prune"] : []),
    ...(draft.data ? ["--data", draft.data] : []),
    // `swarm up` always allows privileged settings, and has no such flag.
    ...(draft.allowPrivileged && !isCompose ? ["--allow-privileged"] : []),
  ];
  return isCompose
    ? swarmLine("up -p", draft.name, ...flags)
    : swarmLine("stack deploy", ...flags, draft.name);
}
