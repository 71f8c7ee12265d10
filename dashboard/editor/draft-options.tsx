import type { JSX } from "preact";
import type { KeptFile } from "../../lib/docker-api/stack-types.ts";
import { base64Of } from "../core/text.ts";
import { FormField } from "../ui/field.tsx";
import type { Draft } from "./draft.ts";

/** A manager's size limit for the files of one stack. */
const FILES_BYTES_MAX = 1 << 20;

/** The files that the user has chosen. Throws if they are too large. */
export async function chosenFiles({ files }: HTMLInputElement): Promise<readonly KeptFile[]> {
  const all = [...(files ?? [])];
  if (all.reduce((sum, { size }) => sum + size, 0) > FILES_BYTES_MAX)
    throw new Error("The files are larger than 1 MiB. Deploy them with swarm stack deploy.");
  return Promise.all(
    all.map(async (file) => ({
      Path: file.name,
      Data: base64Of(new Uint8Array(await file.arrayBuffer())),
    })),
  );
}

/** What `swarm stack deploy` takes from its flags, its environment and the directory of the files. */
export function DraftOptions(props: {
  readonly draft: Draft;
  readonly onChange: (fields: Partial<Draft> | Promise<Partial<Draft>>) => void;
}): JSX.Element {
  const { draft, onChange } = props;
  const text = (name: "variables" | "profiles" | "directory", label: string, hint: string) => (
    <FormField
      field={{ name, label, hint, isOptional: true, kind: name === "variables" ? "lines" : "text" }}
      value={draft[name]}
      onChange={(value) => onChange({ [name]: value })}
    />
  );
  const add = async (input: HTMLInputElement): Promise<Partial<Draft>> => {
    const added = await chosenFiles(input);
    const kept = draft.others.filter(({ Path }) => !added.some((one) => one.Path === Path));
    return { others: [...kept, ...added] };
  };
  const rename = (at: number, Path: string): void =>
    onChange({ others: draft.others.map((one, index) => (index === at ? { ...one, Path } : one)) });
  return (
    <details>
      <summary>Variables, other files and options</summary>
      {text("variables", "Variables", "KEY=value on each line; they are not stored")}
      <label class="field">
        Files that it refers to, such as those of secrets
        <input type="file" multiple onChange={(event) => onChange(add(event.currentTarget))} />
      </label>
      {draft.others.map(({ Path }, at) => (
        <FormField
          key={at}
          field={{ name: "path", label: `Path of file ${at + 1}` }}
          value={Path}
          onChange={(path) => rename(at, path)}
        />
      ))}
      {text("directory", "Directory", "where relative bind mounts start; / if empty")}
      {text("profiles", "Profiles", "separated by commas")}
      <FormField
        field={{ name: "prune", label: "Remove services that are not in the files", kind: "check" }}
        value={draft.prune ? "on" : ""}
        onChange={(value) => onChange({ prune: value !== "" })}
      />
      <FormField
        field={{
          name: "allowPrivileged",
          label: "Allow privileged, devices and other access to nodes (--allow-privileged)",
          kind: "check",
        }}
        value={draft.allowPrivileged ? "on" : ""}
        onChange={(value) => onChange({ allowPrivileged: value !== "" })}
      />
    </details>
  );
}
