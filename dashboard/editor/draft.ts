/** A stack that is being edited, and the requests for it. */
import { send } from "../../client/api.ts";
import type { KeptFile, StackPlan } from "../../lib/docker-api/stack-types.ts";
import { shellWord } from "../../lib/words.ts";
import { swarmLine } from "../actions/action.ts";
import { changeApi } from "../api.ts";
import { readPairs } from "../core/pairs.ts";
import { base64Of, fileText } from "../core/text.ts";
import type { ResponseOf, BodyOf } from "../../lib/routes/table.ts";

export interface Draft {
  readonly name: string;
  /** The Compose files; later ones are merged into earlier ones. */
  readonly files: readonly { readonly path: string; readonly text: string }[];
  /** Files that they refer to. */
  readonly others: readonly KeptFile[];
  /** Lines of `KEY=value`. */
  readonly variables: string;
  readonly profiles: string;
  /** The base directory of relative paths. */
  readonly directory: string;
  readonly prune: boolean;
  readonly allowPrivileged: boolean;
}

/** The manager's answer to a draft: its errors, or its plan. */
export type Review = ResponseOf<"POST /skep/v1/stacks/:name/plan">;

const EXAMPLE = `services:
  web:
    image: nginx:alpine
    ports:
      - "8080:80"
    deploy:
      replicas: 2
`;

/** A draft with the given Compose files, or else with an example. Throws `invalid` for a file that is not text. */
export function draftOf(name: string, kept: readonly KeptFile[] = []): Draft {
  const files = kept.map(({ Path: path, Data }) => ({ path, text: fileText(Data, path) }));
  const example = { path: "compose.yaml", text: name === "" ? EXAMPLE : "" };
  const rest = {
    others: [],
    variables: "",
    profiles: "",
    directory: "",
    prune: false,
    allowPrivileged: false,
  };
  return { name, files: files.length > 0 ? files : [example], ...rest };
}

const profilesOf = ({ profiles }: Draft): readonly string[] =>
  profiles.split(/[\s,]+/).filter(Boolean);

function bodyOf(draft: Draft): BodyOf<"POST /skep/v1/stacks/:name"> {
  const { files, others, variables, directory, prune } = draft;
  return {
    Files: [...others, ...files.map(({ path, text }) => ({ Path: path, Data: base64Of(text) }))],
    ComposeFiles: files.map(({ path }) => path),
    Variables: Object.fromEntries(readPairs(variables)),
    Profiles: profilesOf(draft),
    Directory: directory,
    Prune: prune,
    AllowPrivileged: draft.allowPrivileged,
  };
}

/** The Compose files that a stack was deployed from. */
export async function readDraft(name: string, signal: AbortSignal): Promise<Draft> {
  return draftOf(
    name,
    (await send(changeApi(signal), "GET /skep/v1/stacks/:name/files", { name })).Files,
  );
}

/** Asks what deploying the draft would change. */
export async function review(draft: Draft, signal: AbortSignal): Promise<Review> {
  return send(changeApi(signal), "POST /skep/v1/stacks/:name/plan", {
    name: draft.name,
    query: { problems: true },
    body: bodyOf(draft),
  });
}

/** Deploys the draft, unless its plan is no longer `plan`. */
export async function deploy(draft: Draft, plan: StackPlan, signal: AbortSignal): Promise<void> {
  const body = { ...bodyOf(draft), Planned: plan.ID };
  await send(changeApi(signal), "POST /skep/v1/stacks/:name", { name: draft.name, body });
}

/** The command that deploys the same files. */
export function deployLine(draft: Draft): string {
  const variables = [...readPairs(draft.variables)].map(
    ([key, value]) => `${key}=${shellWord(value)} `,
  );
  const flags = [
    ...draft.files.flatMap(({ path }) => ["-c", path]),
    ...profilesOf(draft).flatMap((profile) => ["--profile", profile]),
    ...(draft.prune ? ["--prune"] : []),
    ...(draft.allowPrivileged ? ["--allow-privileged"] : []),
  ];
  return variables.join("") + swarmLine("stack deploy", ...flags, draft.name);
}
