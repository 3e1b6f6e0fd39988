package main

import (
	"go/ast"
	"go/token"
	"strings"
)

const (
	headerAdvice = "side effect in the header of an if or switch statement: move it to its own line"
	mixedAdvice  = "&& within || without parentheses: add parentheses, or name the condition"
)

// fold is code that does two steps at once.
type fold struct {
	node   ast.Node
	advice string
}

func foldsIn(file *ast.File) (folds []fold) {
	for node := range ast.Preorder(file) {
		if init := headerOf(node); init != nil && hasSideEffect(init) {
			folds = append(folds, fold{init, headerAdvice})
		}
		or, ok := node.(*ast.BinaryExpr)
		if ok && or.Op == token.LOR && (isAnd(or.X) || isAnd(or.Y)) {
			folds = append(folds, fold{or, mixedAdvice})
		}
	}
	return folds
}

// headerOf returns the statement before the condition of an if or switch statement, or nil.
func headerOf(node ast.Node) ast.Stmt {
	switch s := node.(type) {
	case *ast.IfStmt:
		return s.Init
	case *ast.SwitchStmt:
		return s.Init
	case *ast.TypeSwitchStmt:
		return s.Init
	}
	return nil
}

// hasSideEffect is false for a declaration, and for Go's idiom of assigning a call's error in order to test it.
func hasSideEffect(init ast.Stmt) bool {
	assignment, ok := init.(*ast.AssignStmt)
	if !ok {
		return true
	}
	if assignment.Tok == token.DEFINE {
		return false
	}
	last, ok := assignment.Lhs[len(assignment.Lhs)-1].(*ast.Ident)
	isError := ok && (last.Name == "err" || strings.HasSuffix(last.Name, "Err"))
	return !isError || len(assignment.Rhs) > 1
}

func isAnd(expr ast.Expr) bool {
	binary, ok := expr.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}
