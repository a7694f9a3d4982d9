package doctor

func userOf(string) (int, bool) { return 0, false }

func nameOf(int) string { return "" }
