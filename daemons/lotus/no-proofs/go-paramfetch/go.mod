module github.com/filecoin-project/go-paramfetch

go 1.25.7
