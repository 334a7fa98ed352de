package provider

import (
	"regexp"
	"slices"
	"strings"

	"github.com/admitd/admit/internal/objectid"
)

// This file says which JSON fields hold the ID of an owned object. A field is a path as the scanner has it, after
// foldField, such as ".messages.content.source.fileid".
//
// Providers keep adding places for a file, so an ID's key counts at any depth, except inside the caller's own data, such
// as a tool's arguments. Requests and responses share the rule. So a client can resend what it got, and cannot get a
// tag by having an ID echoed. TestEverySDKFieldThatNamesAnObjectIsClassified compares the rule with the providers' SDKs.

var (
	idKeys = []string{
		".previousresponseid", ".comparisonresponseid", ".previousinteractionid", ".previousmessageid",
		".fileid", ".fileids", ".inputfileid", ".outputfileid", ".errorfileid", ".trainingfile", ".validationfile", ".fileuri", ".inputconfig.filename",
		".datasource.source.id", ".vectorstoreid", ".vectorstoreids", ".container", ".container.id", ".containerid", ".cachedcontent",
	}
	// linkKeys hold any link, which may be that of a file at Gemini.
	linkKeys = []string{".uri", ".downloaduri", ".url", ".fileurl", ".imageurl"}
	// callerData are the fields whose keys the caller or the model chooses.
	callerData = []string{
		".metadata.", ".partmetadata.", ".attributes.", ".labels.", ".headers.", ".chattemplatekwargs.", ".documents.",
		".arguments.", ".args.", ".content.input.", ".contentblock.input.", ".tooluse.input.", ".inputexamples.",
		".functionresponse.response.", ".content.json.", ".tools.annotations.", ".properties.", ".parameters.", "schema.",
	}
	// historyFields count only at the top of a call to one of historyKinds. vLLM makes request_id the ID of the
	// response, so a caller could get its tag on any ID that way.
	historyFields = []string{".conversation", ".conversation.id", ".requestid"}

	hasScheme  = regexp.MustCompile(`^[a-zA-Z][\w+.-]*:`)
	geminiFile = regexp.MustCompile(`(?i)^\W*(files/|https?://([^/]*@)?generativelanguage\.)`)
)

// foldField makes file_id, fileId and FileID one key. ToUpper folds what Go's servers do, such as the long s.
func foldField(field string) string {
	return strings.ToLower(strings.ToUpper(strings.ReplaceAll(field, "_", "")))
}

func hasAnySuffix(field string, suffixes []string) bool {
	return slices.ContainsFunc(suffixes, func(suffix string) bool { return strings.HasSuffix(field, suffix) })
}

// holdsID reports whether a field with this value names an owned object, in a request or a response.
func holdsID(field, value string) bool {
	isLink := hasAnySuffix(field, linkKeys)
	if !isLink && !hasAnySuffix(field, idKeys) {
		return false
	}
	_, variable, isVariable := strings.Cut(field, ".prompt.variables.")
	switch {
	case isVariable && !strings.Contains(variable, "."): // the caller names a variable, and its value can be a file
		return false
	case !isVariable && slices.ContainsFunc(callerData, func(data string) bool { return strings.Contains(field, data) }):
		return false
	case isLink || hasScheme.MatchString(value):
		return geminiFile.MatchString(value)
	}
	return isVariable || !strings.Contains(field, ".result.") // at Gemini, a function's result is the caller's data, or links
}

// inRequest reports whether a field of a request to this path names an owned object.
func (p OwnedPath) inRequest(field, value string) bool {
	switch {
	case slices.Contains(historyFields, field):
		return isOneOf(historyKinds, p.kind)
	case field == ".file.name": // Gemini lets a caller choose a file's ID, as vLLM does a response's
		return p.kind != ""
	case field == ".filename":
		return strings.Contains(p.path, ":importFile")
	}
	return holdsID(field, value)
}

// inResponse reports whether a field of the response names an owned object. Deleting an item returns its conversation.
func (p OwnedPath) inResponse(field, value string, deletes bool) bool {
	for _, envelope := range []string{".response.", ".interaction.", ".message.", ".result.message."} {
		if strings.HasPrefix(field, envelope) {
			field = field[len(envelope)-1:]
			break
		}
	}
	switch field {
	case ".id":
		return !p.part || deletes
	case ".responseid", ".interactionid", ".conversation", ".conversation.id":
		return isOneOf(historyKinds, p.kind)
	case ".file.id":
		return strings.EqualFold(p.kind, "uploads")
	case ".data.id", ".firstid", ".lastid":
		return p.ListsFiles()
	case ".name", ".file.name", ".files.name", ".responsesfile", ".metadata.output.responsesfile":
		collection, _, _ := objectid.Split(value)
		return collection != "" && isOneOf(namedKinds, p.kind)
	}
	return holdsID(field, value)
}

// namesGeminiBatch reports whether a field names a batch file at Gemini, whose content does not pass through the proxy.
func namesGeminiBatch(field, value string) bool {
	return strings.HasSuffix(field, ".inputconfig.filename") || (field == ".inputfileid" && geminiFile.MatchString(value))
}
