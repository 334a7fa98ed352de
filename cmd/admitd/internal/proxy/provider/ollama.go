package provider

// ollamaAPI is Ollama's own. Its streams are lines of JSON, of which the last has the usage.
var ollamaAPI = api{
	name: "ollama",
	endpoints: map[string]counted{
		"api/chat":     {name: "chat", streams: true, stops: true, limit: "options.num_predict"},
		"api/generate": {name: "chat", streams: true, stops: true, limit: "options.num_predict"},
		"api/embed":    {name: embeddings},
	},
	prompt:    []string{"messages", "prompt", "suffix", "system", "tools", "input", "images"},
	maxTokens: []string{"options.num_predict"},
	usage:     map[string]field{"prompt_eval_count": fieldInput, "eval_count": fieldOutput},
	text:      []string{".message.content", ".message.thinking", ".response", ".thinking"},
	messages:  map[string]Verdict{"server busy, please try again": Busy},
}
