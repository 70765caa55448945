/** The dialog that takes an ACL token. A token is checked before it replaces the current one, and inherits drafts only on request. */
import { signal, useSignal } from "@preact/signals";
import { useLayoutEffect, useRef } from "preact/hooks";
import { count } from "../../base/text/index.ts";
import { request } from "../live/request.ts";
import { forgetToken, setToken, token, tokenHeaders } from "../live/token.ts";
import { drafts } from "../views/keys/drafts.ts";
import { Notice } from "../widgets/layout.tsx";

const isOpen = signal(false);

export function askForToken(): void {
  isOpen.value = true;
}

export function FirstTokenHint() {
  return (
    <span>
      <code>heddle init</code> writes a token with all rights to <code>/etc/heddle/admin.token</code> on the
      first server.
    </span>
  );
}

export function TokenDialog() {
  return isOpen.value ? <OpenDialog /> : null;
}

function OpenDialog() {
  const dialog = useRef<HTMLDialogElement>(null);
  const mistake = useSignal("");
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const close = () => dialog.current?.close();
  const submit = async (form: FormData) => {
    const secret = String(form.get("secret")).trim();
    mistake.value = await mistakeOf(secret);
    // The user may have cancelled meanwhile.
    if (mistake.value !== "" || !dialog.current?.open) return;
    const unsaved = [...drafts.all.peek()];
    setToken(secret, form.has("remember"));
    if (form.has("inherit")) drafts.replace(unsaved);
    close();
  };
  const forget = () => {
    if (!confirm("Sign out all tabs with this token, and discard their unsaved changes?")) return;
    forgetToken();
    close();
  };
  return (
    <dialog ref={dialog} aria-label="Token" onClose={() => (isOpen.value = false)}>
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault();
          void submit(new FormData(event.currentTarget));
        }}
      >
        <h2>ACL token</h2>
        <FirstTokenHint />
        <label class="field">
          Secret ID
          <input name="secret" type="password" autocomplete="off" required />
        </label>
        <label>
          <input name="remember" type="checkbox" /> Remember it in this browser, not only in this tab
        </label>
        {drafts.all.value.size > 0 && (
          <Notice tone="warn">
            <p>
              Another token, or none, discards the unsaved changes of {count(drafts.all.value.size, "key")}.
            </p>
            <label>
              <input name="inherit" type="checkbox" /> Keep them for the new token
            </label>
          </Notice>
        )}
        {mistake.value && <Notice tone="bad">{mistake.value}</Notice>}
        <div class="actions">
          <button type="submit" class="primary">
            Use token
          </button>
          {token.value !== "" && (
            <button type="button" onClick={forget}>
              Forget current token
            </button>
          )}
          <button type="button" onClick={close}>
            Cancel
          </button>
        </div>
      </form>
    </dialog>
  );
}

/** Without a server nothing can be checked, and the agent may still know the token. */
async function mistakeOf(secret: string): Promise<string> {
  if (!/^[!-~]+$/.test(secret)) return "A token has no spaces and only ASCII characters.";
  const { failure } = await request("GET", "/v1/heddle/acl/rights?stale", { headers: tokenHeaders(secret) });
  return failure?.status === 403
    ? "This token is unknown or has expired. Enter its SecretID, not its AccessorID."
    : "";
}
