package provider

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/admitd/admit/internal/dev/mark"
)

// sdkFields classifies the fields that testdata/sdk_fields.py prints, by their last keys. The longest match counts.
var sdkFields = map[string]string{
	// The proxy refuses the ID without the tenant's tag.
	"owned": `previous_response_id comparison_response_id previous_interaction_id previous_message_id conversation conversation.id
		file_id file_ids file_uri input_file_id training_file validation_file vector_store_ids container container.id container_id
		cached_content file_name data_source.source.id`,
	// The same, if the link is that of a file at Gemini.
	"link": `uri download_uri url file_url image_url`,
	// These name an object that has no owner, as "Stored objects" in docs/reference/proxy.md says.
	"unowned": `input.id items.id audio.id voice.id prompt.id previous_request_id skill_id file_search_store_names file_search_store_name
		data_store rag_corpus rag_file_ids tunnel_id user_profile_id environment environment_id session_id finding_id
		document_uri media_id gcs_uri bigquery_uri`,
	// The caller's own names and secrets, IDs within one conversation or upload, and links that no provider stores.
	"none": `approval_request_id call_id caller_id tool_call_id tool_id tool_use_id content.id tool_calls.id tool_call.id tool_response.id
		function_call.id function_response.id executable_code.id code_execution_result.id acknowledged_safety_checks.id pending_safety_checks.id
		custom_id continuation_id download_id tab_id video_id user_id workspace_id part_ids file annotations.file_name place_id review_id
		access_token authorization_token id_token fallback_credit_token fallback_credit_token.token resumption.token logprobs.token top_logprobs.token
		audio_url base_url server_url source_website_url thumbnail_url arguments.urls webhook_config.uris continuation_token widget_context_token`,
}

// When a newer SDK fails this test, read the field's documentation. If it names a stored object, add it to idKeys.
func TestEverySDKFieldThatNamesAnObjectIsClassified(t *testing.T) {
	classes, used := map[string]string{}, map[string]bool{}
	for class, keys := range sdkFields {
		for key := range strings.FieldsSeq(keys) {
			classes[key] = class
		}
	}
	for line := range strings.Lines(listSDKFields(t)) {
		path, field, _ := strings.Cut(strings.TrimSpace(line), " ")
		key := field
		for key != "" && classes[key] == "" {
			_, key, _ = strings.Cut(key, ".")
		}
		used[key] = true
		p, folded := OwnedPathOf("", path), foldField("."+strings.ReplaceAll(field, "*", "any"))
		checksID, checksLink := p.inRequest(folded, "id1"), p.inRequest(folded, "https://generativelanguage.googleapis.com/v1beta/files/id1")
		switch class := classes[key]; {
		case class == "":
			t.Errorf("%s %s is not classified; add it to sdkFields", path, field)
		case checksID != (class == "owned") || checksLink != (class == "owned" || class == "link"):
			t.Errorf("%s %s is classified as %s, but the proxy checks an ID: %t, and a link: %t", path, field, class, checksID, checksLink)
		}
	}
	for key := range classes {
		if !used[key] {
			t.Errorf("no SDK has the field %s; remove it from sdkFields", key)
		}
	}
}

func listSDKFields(t *testing.T) string {
	mark.Slow(t, "imports the providers' SDKs")
	python := os.Getenv("ADMIT_E2E_PYTHON")
	if python == "" {
		mark.Missing(t, "a Python with e2e/python/requirements.txt, named by ADMIT_E2E_PYTHON")
	}
	cmd := exec.CommandContext(t.Context(), python, "testdata/sdk_fields.py")
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}
