import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { stackOf } from "../../contract/views/stacks.ts";
import type { Swarm } from "../../contract/views/swarm.ts";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import type { KeptStack, StackPlan } from "../../contract/api/stack-types.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { Conflict } from "../editor/conflict.tsx";
import { DraftStore } from "../core/draft-store.ts";
import { inMergeOrder } from "../core/file-order.ts";
import { read, save } from "../api.ts";
import { DiscardDialog, type Discard } from "../editor/discard-dialog.tsx";
import { DraftOptions, KeptNote, chosenFiles } from "../editor/draft-options.tsx";
import {
  deploy,
  deployLine,
  draftOf,
  hasFilesOf,
  loadMerge,
  readBase,
  rebased,
  review,
  textsOf,
  type Draft,
  type Review,
} from "../editor/draft.ts";
import { FileEditor } from "../editor/file-editor.tsx";
import { PlanDiff } from "../editor/plan.tsx";
import { stackLink } from "../route.ts";
import { Command } from "../ui/command.tsx";
import { FormField } from "../ui/field.tsx";
import { Card, Title } from "../ui/layout.tsx";

/** A review and its draft. Editing the draft invalidates the review. */
interface Reviewed {
  readonly draft: Draft;
  readonly answer: Review;
}

/** Asks before the browser leaves the page with unsaved work. */
function useUnsaved(isUnsaved: boolean): void {
  useEffect(() => {
    const ask = (event: Event): void => event.preventDefault();
    if (isUnsaved) addEventListener("beforeunload", ask);
    return () => removeEventListener("beforeunload", ask);
  }, [isUnsaved]);
}

const drafts = new DraftStore<Draft>(() => sessionStorage);

/** Edits the stored Compose files of the stack `name`, or those of a new stack; shows the plan, and deploys it. */
export function StackEditorScreen({
  name,
  swarm,
}: {
  readonly name: string;
  readonly swarm: Swarm;
}): JSX.Element {
  const [draft, setDraft] = useState<Draft>();
  const deployed = swarm.services.filter((one) => stackOf(one) === draft?.name);
  const isNew = deployed.length === 0;
  const isCompose = deployed.some(({ Spec }) => Spec.Labels?.[COMPOSE_LABEL] === "true");
  const [newer, setNewer] = useState<KeptStack>();
  const [uploads, setUploads] = useState(0);
  const [reviewed, setReviewed] = useState<Reviewed>();
  const [error, setError] = useState("");
  const [note, setNote] = useState("");
  const [asked, setAsked] = useState<Discard>();
  const [isBusy, setBusy] = useState(false);
  const [closing] = useState(() => new AbortController());
  const { signal } = closing;
  useUnsaved(drafts.isAtRisk(name));
  const attempt = (work: () => Promise<void>): void => {
    setBusy(true);
    setError("");
    setNote("");
    void work()
      .catch((cause: unknown) => setError(messageOf(cause)))
      .finally(() => setBusy(false));
  };
  const replace = (next: Draft): void => {
    setDraft(next);
    setNewer(undefined);
    setReviewed(undefined);
    setUploads((count) => count + 1);
  };
  /** The draft `own`, or its newer version if the user has typed while a request was under way. */
  const latest = (own: Draft): Draft => drafts.get(name)?.draft ?? own;
  const merge = async (own: Draft, base: KeptStack): Promise<void> => {
    const mergeYaml = await loadMerge();
    const merged = rebased(latest(own), base, mergeYaml);
    drafts.set(name, merged);
    replace(merged);
  };
  /**
   * Handles a stack whose stored files (`base`) have changed since the draft began. That is a conflict, unless they are
   * the draft's own files: the draft may have been deployed, and the reply lost.
   */
  const meet = async (own: Draft, base: KeptStack): Promise<void> => {
    setReviewed(undefined);
    if (!hasFilesOf(latest(own), base)) return setNewer(base);
    await merge(own, base);
    setNote(
      "The files of your draft have been deployed already. Review the plan to see whether anything is left to do.",
    );
  };
  useEffect(() => {
    attempt(async () => {
      const { Name } = await read("GET /skep/v1/whoami", {}, signal);
      const base = name === "" ? undefined : await readBase(name, signal);
      drafts.openAs(Name);
      const saved = drafts.get(name);
      setDraft(saved?.draft ?? draftOf(name, base));
      if (saved && base && saved.draft.base.Revision !== base.Revision)
        await meet(saved.draft, base);
      if (saved?.isPartial)
        setError(
          "Your draft was restored without its variables and uploaded files. Enter them again.",
        );
    });
    return () => closing.abort();
  }, []);
  const title = name === "" ? "Deploy a stack" : `Edit stack ${name}`;
  if (!draft) return <Title text={title} about={error || "Reading its files …"} />;
  const apply = (fields: Partial<Draft>): void =>
    setDraft((before = draft) => {
      const after = { ...before, ...fields };
      drafts.set(name, after);
      return after;
    });
  const change = (fields: Partial<Draft> | Promise<Partial<Draft>>): void =>
    fields instanceof Promise ? attempt(async () => apply(await fields)) : apply(fields);
  const setFiles = (files: Draft["files"]): void => {
    apply({ files });
    setReviewed(undefined);
    setUploads((count) => count + 1);
  };
  const upload = (input: HTMLInputElement): void =>
    attempt(async () => {
      const files = inMergeOrder(textsOf(await chosenFiles(input)));
      if (files.length === 0) return;
      const unedited = draftOf(name, draft.base).files;
      if (draft.files.every(({ text }) => unedited.some((one) => one.text === text)))
        return setFiles(files);
      setAsked({
        title: "Replace my files",
        loss: `The upload replaces ${draft.files.map(({ path }) => path).join(", ")}, with your edits.`,
        run: () => setFiles(files),
      });
    });
  const discard = (): void =>
    attempt(async () => {
      const base = name === "" ? undefined : await readBase(name, signal);
      drafts.delete(name);
      replace(draftOf(name, base));
    });
  const orConflict = (work: () => Promise<void>): void =>
    attempt(async () => {
      setNewer(undefined);
      try {
        await work();
      } catch (cause) {
        const base = isSwarmError(cause, "exists")
          ? await readBase(draft.name, signal)
          : draft.base;
        if (base.Revision === draft.base.Revision) throw cause;
        await meet(draft, base);
      }
    });
  const planFor = (own: Draft): void =>
    orConflict(async () => setReviewed({ draft: own, answer: await review(own, signal) }));
  const check = (event: Event): void => {
    event.preventDefault();
    planFor(draft);
  };
  const revert = (): void => {
    const next = { ...draft, revert: true };
    drafts.set(name, next);
    setDraft(next);
    planFor(next);
  };
  const carryOut = (plan: StackPlan): void =>
    orConflict(async () => {
      // The deployment gets a signal of its own, so that navigating to another screen does not abort it.
      await deploy(draft, plan, new AbortController().signal).finally(() => setReviewed(undefined));
      if (latest(draft) !== draft)
        return setNote("The plan was deployed. What you have edited since is still a draft.");
      drafts.delete(name);
      if (!signal.aborted) location.hash = stackLink(draft.name);
    });
  const { answer } = reviewed ?? {};
  const problems = answer && "Problems" in answer ? answer.Problems : [];
  const plan = reviewed?.draft === draft && answer && "ID" in answer ? answer : undefined;
  const isOwn = (file: string): boolean => draft.files.some(({ path }) => path === file);
  const elsewhere = problems.filter(({ File }) => !isOwn(File));
  return (
    <form onSubmit={check}>
      <Title
        text={title}
        about="Paste or upload a Compose file, review what would change, and deploy it."
      />
      <div class="columns halves">
        <div>
          {draft.files.map(({ path, text }, at) => (
            <Card
              key={`${uploads} ${path}`}
              title={path}
              tools={
                <>
                  <button
                    type="button"
                    aria-label={`Download ${path}`}
                    onClick={() => save(new Blob([text]), path.slice(path.lastIndexOf("/") + 1))}
                  >
                    Download
                  </button>
                  {draft.files.length > 1 && (
                    <button
                      type="button"
                      aria-label={`Remove ${path}`}
                      onClick={() =>
                        setAsked({
                          title: `Remove ${path}`,
                          loss: "The file leaves your draft, with your edits of it.",
                          run: () => setFiles(draft.files.toSpliced(at, 1)),
                        })
                      }
                    >
                      Remove
                    </button>
                  )}
                </>
              }
            >
              <FileEditor
                path={path}
                text={text}
                problems={problems.filter(({ File }) => File === path)}
                onChange={(now) => apply({ files: draft.files.with(at, { path, text: now }) })}
              />
            </Card>
          ))}
        </div>
        <div>
          {newer && (
            <Conflict
              draft={draft}
              newer={newer}
              onMerge={() => attempt(() => merge(draft, newer))}
            />
          )}
          <Card title="Stack">
            {name !== "" && <KeptNote draft={draft} />}
            {name === "" && (
              <FormField
                field={{ name: "name", label: "Name" }}
                value={draft.name}
                onChange={(value) => apply({ name: value, base: draftOf("").base })}
              />
            )}
            <label class="field">
              Upload Compose files
              <input
                type="file"
                multiple
                accept=".yaml,.yml"
                onChange={(event) => upload(event.currentTarget)}
              />
            </label>
            <DraftOptions draft={draft} onChange={change} />
            {[error, ...elsewhere.map(({ File, Line, Message }) => `${File}:${Line}: ${Message}`)]
              .filter(Boolean)
              .map((text) => (
                <p key={text} class="banner" role="alert">
                  {text}
                </p>
              ))}
            {note !== "" && (
              <p class="banner warn" role="status">
                {note}
              </p>
            )}
            <footer>
              {drafts.get(name) && (
                <button
                  type="button"
                  disabled={isBusy}
                  onClick={() =>
                    setAsked({
                      title: "Discard my draft",
                      loss: "Your edits, variables and uploaded files are lost. What is deployed stays as it is.",
                      run: discard,
                    })
                  }
                >
                  Discard my draft
                </button>
              )}
              <button type="submit" class={plan || newer ? "" : "primary"} disabled={isBusy}>
                Review the plan
              </button>
            </footer>
          </Card>
          {plan && (
            <Card title="Plan">
              <PlanDiff
                plan={plan}
                onRevert={draft.base.Files.length > 0 && !draft.revert ? revert : undefined}
              />
              {plan.Warnings.map((text) => (
                <p key={text} class="banner warn">
                  {text}
                </p>
              ))}
              {draft.base.Files.length > 0 && (
                <p class="quiet">
                  This command is not the same as the plan: it deploys the files as a whole, needs
                  all their variables and other files, and undoes every change made outside them.
                </p>
              )}
              {isNew && (
                <p class="quiet">
                  Unlike the button, this command reads the files as Docker Compose does, so its
                  plan can differ.
                </p>
              )}
              <Command text={deployLine(draft, isNew || isCompose)} />
              <footer>
                <button
                  type="button"
                  class={
                    plan.Removed.length > 0 ||
                    plan.Effects?.some(({ Weight }) => Weight === "risky")
                      ? "primary danger"
                      : "primary"
                  }
                  disabled={isBusy}
                  onClick={() => carryOut(plan)}
                >
                  Deploy this plan
                </button>
              </footer>
            </Card>
          )}
        </div>
      </div>
      {asked && <DiscardDialog {...asked} onClose={() => setAsked(undefined)} />}
    </form>
  );
}
