package provider

// Numbers, identifiers and other scripts have up to four times as many tokens as their size suggests. So a budget also
// weighs each byte by its kind, in quarters of a token. The weights cover the counts of o200k_base and cl100k_base.
const (
	quartersPerToken = 4
	// lightByte is a lower-case letter or a space.
	lightByte = 1
	// heavyByte is a capital, a digit, or a byte beside a digit, since tokenizers join no other character to a number.
	heavyByte = 4
	otherByte = 3
)

var byteWeights = func() (weights [256]uint8) {
	for b := range weights {
		switch {
		case b == ' ' || (b >= 'a' && b <= 'z'):
			weights[b] = lightByte
		case isDigit(byte(b)) || (b >= 'A' && b <= 'Z'):
			weights[b] = heavyByte
		default:
			weights[b] = otherByte
		}
	}
	return weights
}()

// encryptedKeys hold base64 that the provider decrypts, so its bytes say nothing about the kind of text.
var encryptedKeys = setOf("signature encrypted_content thoughtSignature thought_signature redactedContent")

// weighString returns the weight of a JSON string with its quotes. key is the name of its field.
func weighString(key, text []byte) int {
	if encryptedKeys[string(key)] {
		return withMargin(len(text) * lightByte)
	}
	return weigh(text) + 2*otherByte
}

// weigh returns the weight of a piece of valid JSON that cuts no escape. An escape weighs as the bytes that it stands for.
func weigh(text []byte) (quarters int) {
	last, afterDigit := heavyByte, false
	for i := 0; i < len(text); i++ {
		b := text[i]
		weight, digit := int(byteWeights[b]), isDigit(b)
		switch {
		case digit:
			quarters += heavyByte - last
		case afterDigit:
			weight = heavyByte
		}
		if b == '\\' {
			i++
			if text[i] == 'u' {
				hex := [...]byte{text[i+1] | ' ', text[i+2] | ' ', text[i+3] | ' ', text[i+4] | ' '} // in lower case
				quarters += otherByte * int(encodedLength(string(hex[:]))-1)
				i += len(hex)
			}
		}
		quarters, last, afterDigit = quarters+weight, weight, digit
	}
	return quarters
}

func withMargin[N int | int64](n N) N { return n + n*inputMargin/100 }
