import type { JSX } from "preact";
import type { KeptFile } from "../../contract/api/stack-types.ts";
import type { Field } from "../actions/action.ts";
import { base64Of } from "../core/text.ts";
import { FormField } from "../ui/field.tsx";
import type { Draft } from "./draft.ts";

/** A manager's size limit for the files of one stack. */
const FILES_BYTES_MAX = 1 << 20;

const DATA_FIELD: Field = {
  name: "data",
  label: "If a mount gets other storage (--data)",
  isOptional: true,
  choices: [
    ["", "Tell me"],
    ["keep", "Keep its data"],
    ["leave", "Leave its data behind"],
    ["share", "Let equal services share it"],
  ],
};

/** The files that the user has chosen. Throws if they are too large. */
export async function chosenFiles(input: HTMLInputElement): Promise<readonly KeptFile[]> {
  const all = [...(input.files ?? [])];
  // Otherwise the browser reports no change when the same file is chosen again.
  input.value = "";
  if (all.reduce((sum, { size }) => sum + size, 0) > FILES_BYTES_MAX)
    throw new Error("The files are larger than 1 MiB. Deploy them from the command line.");
  return Promise.all(
    all.map(async (file) => ({
      Path: file.name,
      Data: base64Of(new Uint8Array(await file.arrayBuffer())),
    })),
  );
}

/** Says which values of the last deployment an edit keeps. */
export function KeptNote({ draft }: { readonly draft: Draft }): JSX.Element {
  const { Files, Inputs } = draft.base;
  if (Files.length === 0)
    return (
      <p class="banner warn">
        No Compose file is kept for this stack. What you deploy replaces all settings of the
        services that it names.
      </p>
    );
  const names = [...(Inputs?.Variables ?? []), ...(Inputs?.Paths ?? [])];
  return (
    <p class="quiet">
      Only your changes are deployed. Variables, other files, secrets and images stay as they are,
      unless you replace them
      {names.length > 0 ? `: ${names.join(", ")}` : "."}
    </p>
  );
}

/** What `swarm stack deploy` takes from its flags, its environment and the directory of the files. */
export function DraftOptions(props: {
  readonly draft: Draft;
  readonly onChange: (fields: Partial<Draft> | Promise<Partial<Draft>>) => void;
}): JSX.Element {
  const { draft, onChange } = props;
  const text = (
    name: "variables" | "unset" | "profiles" | "directory",
    label: string,
    hint: string,
  ) => (
    <FormField
      field={{ name, label, hint, isOptional: true, kind: name === "variables" ? "lines" : "text" }}
      value={draft[name]}
      onChange={(value) => onChange({ [name]: value })}
    />
  );
  const check = (
    name: "prune" | "allowPrivileged" | "revert" | "resolve",
    label: string,
  ): JSX.Element => (
    <FormField
      field={{ name, label, kind: "check" }}
      value={draft[name] ? "on" : ""}
      onChange={(value) => onChange({ [name]: value !== "" })}
    />
  );
  const isEdit = draft.base.Files.length > 0;
  // Browsers give only a file's name. If exactly one file of the last deployment has that name, use its path.
  const placed = (file: KeptFile): KeptFile => {
    const paths = draft.base.Inputs?.Paths ?? [];
    const [Path, other] = paths.filter((path) => `/${path}`.endsWith(`/${file.Path}`));
    return Path === undefined || other !== undefined ? file : { ...file, Path };
  };
  const add = async (input: HTMLInputElement): Promise<Partial<Draft>> => {
    const added = (await chosenFiles(input)).map(placed);
    const kept = draft.others.filter(({ Path }) => !added.some((one) => one.Path === Path));
    return { others: [...kept, ...added] };
  };
  const rename = (at: number, Path: string): void =>
    onChange({ others: draft.others.map((one, index) => (index === at ? { ...one, Path } : one)) });
  return (
    <details>
      <summary>Variables, other files and options</summary>
      {text("variables", "Variables", `as in a .env file${isEdit ? "; only those to change" : ""}`)}
      {isEdit && text("unset", "Unset", "names of variables, separated by commas")}
      <label class="field">
        Files that it refers to, such as those of secrets
        <input type="file" multiple onChange={(event) => onChange(add(event.currentTarget))} />
      </label>
      {draft.others.map(({ Path }, at) => (
        <div key={at} class="removable">
          <FormField
            field={{ name: "path", label: `Path of file ${at + 1}` }}
            value={Path}
            onChange={(path) => rename(at, path)}
          />
          <button
            type="button"
            aria-label={`Remove ${Path}`}
            onClick={() => onChange({ others: draft.others.toSpliced(at, 1) })}
          >
            Remove
          </button>
        </div>
      ))}
      {text(
        "directory",
        "Directory",
        `where relative bind mounts start; ${isEdit ? "unchanged" : "/"} if empty`,
      )}
      {text("profiles", "Profiles", "separated by commas")}
      {check("prune", "Remove services that are not in the files")}
      <FormField
        field={DATA_FIELD}
        value={draft.data ?? ""}
        onChange={(data) => onChange({ data })}
      />
      {check(
        "allowPrivileged",
        "Allow privileged, devices and other access to nodes (--allow-privileged)",
      )}
      {isEdit && check("revert", "Undo changes made outside the files, such as scaling")}
      {isEdit && check("resolve", "Look up the digests of all images again")}
    </details>
  );
}
