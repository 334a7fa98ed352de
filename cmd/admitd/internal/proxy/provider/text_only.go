package provider

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"strings"
)

// This file decides whether a request's size shows its input. It lists what is known to be text, because providers keep
// adding ways to name other input, such as stored threads, linked documents and hosted tools.

// unseenInput is the input that a request may have beyond its text.
type unseenInput uint8

const (
	noUnseenInput unseenInput = iota
	// unseenAtStart is content that the model reads before it answers, so a stream's first usage includes it.
	unseenAtStart
	// unseenAtAnyTime comes from a hosted tool, or from a field that is not known.
	unseenAtAnyTime
)

var (
	// contentFields hold messages or their parts, at the top of a request or inside another such field.
	contentFields = setOf(`messages input instructions prompt suffix system systemInstruction system_instruction contents requests
		content parts output result summary toolResult functionResponse function_response`)
	// settings are the other top-level fields that name no input. Numbers and booleans need no entry.
	settings = setOf(`model user stop stop_sequences response_format tools tool_choice functions function_call stream_options logit_bias
		metadata client_metadata modalities audio prediction reasoning reasoning_effort verbosity text include truncation service_tier
		prompt_cache_key prompt_cache_retention prompt_cache_options safety_identifier background_options encoding_format input_type
		thinking output_config output_format context_management cache_control speed inference_geo diagnostics anthropic_version anthropic_beta
		generationConfig generation_config safetySettings safety_settings toolConfig tool_config labels taskType task_type title serviceTier
		inferenceConfig additionalModelRequestFields performanceConfig requestMetadata outputConfig
		format options keep_alive think chat_template_kwargs moderation storage_routing access_programs compaction usage
		embedContentConfig response_mime_type response_modalities additionalModelResponseFieldPaths`)
	// schemaFields are the settings that can hold text for the model, such as the schema of its answer.
	schemaFields = strings.Fields(`response_format text output_config output_format generationConfig generation_config outputConfig format
		chat_template_kwargs additionalModelRequestFields`)
	// textKinds are the values of "type" for a message, an item or a part.
	textKinds = setOf(`message text input_text output_text summary_text reasoning_text refusal reasoning thinking redacted_thinking compaction
		tool_use tool_result tool_reference function_call function_call_output custom_tool_call custom_tool_call_output
		local_shell_call local_shell_call_output apply_patch_call apply_patch_call_output tool_search_call tool_search_output
		shell_call shell_call_output search_result additional_tools function_result thought user_input model_output`)
	// textFields of a message or a part are read as they are written, whatever they hold.
	textFields = setOf(`text input arguments action operation tool_calls function_call functionCall toolUse response json tools caller
		provider_specific_fields extra_content parsed outcome environment
		annotations citations logprobs thinking_blocks reasoning_details reasoningContent thoughtSignature thought_signature
		output_config cache_control cachePoint prompt_cache_breakpoint metadata internal_chat_message_metadata_passthrough model taskType task_type title`)
	// callerTools begin the types of the built-in tools that the caller runs.
	callerTools = []string{"namespace", "local_shell", "apply_patch", "bash_", "text_editor_", "computer", "memory_", "wait_"}
)

func setOf(names string) map[string]bool {
	set := map[string]bool{}
	for name := range strings.FieldsSeq(names) {
		set[name] = true
	}
	return set
}

func (r request) unseenInput() (unseen unseenInput, field string) {
	for name, value := range r {
		switch {
		case settings[name] || isBlank(value):
		case !contentFields[name]:
			return unseenAtAnyTime, name
		case value[0] != '"' && !readText(jsontext.NewDecoder(bytes.NewBuffer(value), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)), false):
			unseen, field = unseenAtStart, name
		}
	}
	if slices.ContainsFunc(append(r.tools(), r.object("toolConfig").tools()...), request.mayBeHosted) {
		return unseenAtAnyTime, "tools"
	}
	return unseen, field
}

func (r request) schemaTokens() (n int64) {
	for _, name := range schemaFields {
		n += int64(len(r[name]) / bytesPerToken)
	}
	return n
}

// isBlank reports whether a JSON value can name nothing: it is empty, null, a number or a boolean.
func isBlank(value []byte) bool {
	return !strings.ContainsRune(`"[{`, rune(value[0])) || len(bytes.TrimSpace(value[1:len(value)-1])) == 0
}

// readText reads the next value, and reports whether it holds only text. An unknown field with a string is text only in an
// object of a known kind, since {"id": "msg_1"} names a stored item. known means that the value's own field gave its kind.
func readText(d *jsontext.Decoder, known bool) bool {
	switch d.PeekKind() {
	case '[':
		_, _ = d.ReadToken()
		for d.PeekKind() != ']' {
			if !readText(d, false) {
				return false
			}
		}
	case '{':
		_, _ = d.ReadToken()
		return readTextObject(d, known)
	}
	_, err := d.ReadToken()
	return err == nil
}

func readTextObject(d *jsontext.Decoder, known bool) bool {
	var hasOtherStrings, isReasoning, hasContent bool
	for d.PeekKind() != '}' {
		token, err := d.ReadToken()
		if err != nil {
			return false
		}
		name, start := token.String(), d.InputOffset()
		if contentFields[name] && !textFields[name] {
			if !readText(d, name == "toolResult" || strings.HasPrefix(name, "function")) {
				return false
			}
			hasContent = hasContent || (name == "content" && d.InputOffset()-start > int64(len(": null")))
			continue
		}
		value, err := d.ReadValue()
		switch {
		case err != nil:
			return false
		case textFields[name] || isBlank(value):
		case value[0] != '"', name == "type" && !textKinds[string(value[1:len(value)-1])]:
			return false
		case name == "type" || name == "role":
			known, isReasoning = true, isReasoning || string(value) == `"reasoning"`
		default:
			hasOtherStrings, hasContent = true, hasContent || name == "encrypted_content"
		}
	}
	_, _ = d.ReadToken()
	return (known || !hasOtherStrings) && (hasContent || !isReasoning) // without content, the reasoning is stored
}

// mayBeHosted reports whether an entry of a request's tools is not known to be one that the caller runs.
func (r request) mayBeHosted() bool {
	kind := r.text("type")
	if r.isClientTool() || r.text("execution") == "client" || slices.ContainsFunc(callerTools, func(start string) bool { return strings.HasPrefix(kind, start) }) {
		return false
	}
	for name, value := range r { // at Gemini and Bedrock, each key is a kind
		if string(value) != "null" && !slices.Contains([]string{"functionDeclarations", "function_declarations", "toolSpec", "cachePoint"}, name) {
			return true
		}
	}
	return false
}
